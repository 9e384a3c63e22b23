import { useEffect, useState } from "preact/hooks";
import { apiEvents, asApiError, post } from "../api";
import { Notice } from "../components/ui";
import { sentence } from "../format";
import type { Session } from "../types";

const certificateBytesMax = 1 << 20;

export function SignIn({ session }: { session: Session }) {
  const { mechanisms = [], certificate = false } = session.signIn ?? {};
  const [mechanism, setMechanism] = useState(mechanisms[0] ?? "");
  const [error, setError] = useState("");
  const [busy, setBusy] = useState(false);
  useEffect(() => {
    document.title = "Sign in · Tidemark";
  }, []);

  const signIn = async (data: FormData) => {
    const file = data.get("certificate");
    if (file instanceof File && file.size > certificateBytesMax) throw new Error("the file is too large for a PEM certificate and key");
    await post("sign-in", {
      mechanism,
      username: String(data.get("username") ?? ""),
      password: String(data.get("password") ?? String(data.get("token") ?? "").trim()),
      certificate: file instanceof File ? await file.text() : "",
    });
    if (location.hash === "#/sign-in") location.replace("#/");
    apiEvents.dispatchEvent(new Event("changed"));
  };
  const submit = (e: Event) => {
    e.preventDefault();
    setBusy(true);
    signIn(new FormData(e.currentTarget as HTMLFormElement))
      .catch((e: unknown) => setError(sentence(asApiError(e).message)))
      .finally(() => setBusy(false));
  };
  return (
    <form class="card sign-in stack" onSubmit={submit}>
      <img src="icon.svg" alt="" width={40} height={40} />
      <div>
        <h1>Sign in</h1>
        <p class="muted">Use your Kafka credentials. Your ACLs decide what you can see and change.</p>
      </div>
      {!isSecureContext && (
        <Notice tone="warn">This connection is not encrypted, so others on the network can read your credentials.</Notice>
      )}
      {mechanisms.length > 1 && (
        <div class="field">
          <label for="mechanism">SASL mechanism</label>
          <select id="mechanism" value={mechanism} onInput={(e) => setMechanism(e.currentTarget.value)}>
            {mechanisms.map((m) => (
              <option>{m}</option>
            ))}
          </select>
        </div>
      )}
      {mechanism === "OAUTHBEARER" ? (
        <label class="field">
          Access token
          <input name="token" type="password" required autocomplete="off" />
        </label>
      ) : (
        mechanism && (
          <>
            <label class="field">
              Username
              <input name="username" type="text" required autocomplete="username" autocapitalize="off" />
            </label>
            <label class="field">
              Password
              <input name="password" type="password" required autocomplete="current-password" />
            </label>
          </>
        )
      )}
      {certificate && (
        <label class="field">
          Client certificate and private key (one PEM file)
          <input name="certificate" type="file" required />
        </label>
      )}
      {error && <Notice tone="bad">{error}</Notice>}
      <button type="submit" class="primary" disabled={busy}>
        Sign in
      </button>
    </form>
  );
}
