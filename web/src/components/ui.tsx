import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { visible } from "../format";
import type { Health, Tone } from "../health";
import { hrefWith } from "../router";
import { Icon, type IconName } from "./Icon";

interface Parent {
  children?: ComponentChildren;
}

/** A name that a client chose. */
export const Name = ({ text }: { text: string }) => (
  <bdi class="name" title={text.length > 30 ? text : undefined}>
    {visible(text)}
  </bdi>
);

export function PageHeader({
  title,
  parents = [],
  badge,
  subtitle,
  children,
}: Parent & { title: string; parents?: [string, string][]; badge?: Health; subtitle?: ComponentChildren }) {
  useEffect(() => {
    document.title = `${visible(title)} · Tidemark`;
  }, [title]);
  return (
    <div class="page-header">
      <div>
        {parents.length > 0 && (
          <nav class="breadcrumbs" aria-label="Breadcrumb">
            {parents.map(([label, to]) => (
              <>
                <a href={to}>
                  <Name text={label} />
                </a>
                <Icon name="right" />
              </>
            ))}
          </nav>
        )}
        <div class="title">
          <h1 class={title.length > 60 ? "long" : undefined}>{visible(title)}</h1>
          {badge && <Badge {...badge} />}
        </div>
        {subtitle && <p class="muted">{subtitle}</p>}
      </div>
      {children && <div class="row">{children}</div>}
    </div>
  );
}

export function Card({
  title,
  hint,
  tools,
  flush,
  children,
}: Parent & { title?: string; hint?: string; tools?: ComponentChildren; flush?: boolean }) {
  return (
    <section class="card">
      {(title || tools) && (
        <div class="card-header">
          {title && (
            <div>
              <h2>{title}</h2>
              {hint && <p class="muted small">{hint}</p>}
            </div>
          )}
          {tools && <div class="row">{tools}</div>}
        </div>
      )}
      <div class={flush ? "card-flush" : "card-body"}>{children}</div>
    </section>
  );
}

export const Badge = ({ tone, label }: Health) => (
  <span class={`badge ${tone}`}>
    <Icon name={tone} />
    {label}
  </span>
);
export const Tag = ({ children }: Parent) => <span class="tag">{children}</span>;

export const Notice = ({ tone, children }: Parent & { tone: Tone }) => (
  <div class={`notice ${tone}`} role={tone === "bad" ? "alert" : undefined}>
    <Icon name={tone} />
    <div>{children}</div>
  </div>
);

export const Empty = ({ title, icon = "empty", children }: Parent & { title: string; icon?: IconName }) => (
  <div class="empty">
    <Icon name={icon} />
    <strong>{title}</strong>
    {children && <p>{children}</p>}
  </div>
);

export const Stats = ({ children }: Parent) => <div class="stats">{children}</div>;

export function Stat({ label, value, note, tone, to }: { label: string; value: string; note?: string; tone?: Tone; to?: string }) {
  const body = (
    <>
      <span class="label">{label}</span>
      <strong class={tone}>{value}</strong>
      {note && <span class="note">{note}</span>}
    </>
  );
  return to ? (
    <a class="stat" href={to}>
      {body}
    </a>
  ) : (
    <div class="stat">{body}</div>
  );
}

export function Tabs({ label, current, tabs }: { label: string; current: string; tabs: { id: string; label: string; to: string }[] }) {
  return (
    <nav class="tabs" aria-label={label}>
      {tabs.map((t) => (
        <a key={t.id} href={t.to} aria-current={t.id === current ? "page" : undefined}>
          {t.label}
        </a>
      ))}
    </nav>
  );
}

/** Links that set one parameter of the URL. */
export function Choice<T extends string | number>({
  label,
  param,
  current,
  options,
}: {
  label: string;
  param: string;
  current: T;
  options: [T, string][];
}) {
  return (
    <div class="segmented" role="group" aria-label={label}>
      {options.map(([value, text]) => (
        <a key={value} href={hrefWith({ [param]: value, first: undefined })} aria-current={value === current || undefined}>
          {text}
        </a>
      ))}
    </div>
  );
}

export function Meter({ label, fraction, tone = "info" }: { label: string; fraction: number; tone?: Tone }) {
  const percent = Math.round(Math.min(Math.max(fraction, 0), 1) * 100);
  return (
    <div class={`meter ${tone}`} role="img" aria-label={`${label}: ${percent}%`}>
      <div style={{ width: `${percent}%` }} />
    </div>
  );
}

export function Command({ text }: { text: string }) {
  const code = useRef<HTMLElement>(null);
  const [copied, setCopied] = useState<string>();
  const copy = async () => {
    try {
      await navigator.clipboard.writeText(text);
      setCopied(text);
    } catch {
      // the clipboard needs HTTPS or localhost
      if (code.current) getSelection()?.selectAllChildren(code.current);
    }
  };
  return (
    <div class="command">
      <code ref={code}>
        {visible(text)
          .split(/(?<= )(--[a-z-]{1,30})(?= |$)/)
          .map((part, i) => (i % 2 ? <span class="nowrap">{part}</span> : part))}
      </code>
      <button type="button" class="icon-button" aria-label={copied === text ? "Copied" : "Copy the command"} onClick={() => void copy()}>
        <Icon name={copied === text ? "check" : "copy"} />
      </button>
    </div>
  );
}

/** Whether a click is the second of a double click. */
export const isRepeatedClick = (e: MouseEvent) => e.detail > 1;
