import { useRef, useState } from "preact/hooks";
import { apiEvents, asApiError, post } from "../api";
import { isFaulty, obstacle, stateOf, type Target, verbs } from "../faults";
import { capitalize, sentence } from "../format";
import type { Polled } from "../poll";
import { href, partitionHref, type Route } from "../router";
import type { DevState } from "../types";
import { Icon } from "./Icon";
import { isRepeatedClick } from "./ui";

/** The targets in groups: each rack with its nodes, and the roles of the partition that is shown. */
function targetsOf({ nodes }: DevState, { path: [section, topic, kind, index] }: Route): Target[][] {
  const targets = [...new Set(nodes.map((n) => n.rack))].map((rack): Target[] => {
    const members = nodes.filter((n) => n.rack === rack),
      note = members.length > 1 ? undefined : `rack ${rack}`;
    return [
      ...(note ? [] : [{ name: `rack ${rack}`, label: `Rack ${rack}`, selector: { rack }, nodes: members }]),
      ...members.map((n) => ({ name: `node ${n.id}`, label: `Node ${n.id}`, note, selector: { nodes: [n.id] }, nodes: [n] })),
    ];
  });
  if (section !== "topics" || kind !== "partitions" || index === undefined) return targets;
  const partition = `${topic}-${index}`;
  return [
    ...targets,
    [
      { name: `the leader of ${partition}`, label: "Leader", selector: { leader: partition } },
      { name: `a follower of ${partition}`, label: "Follower", selector: { follower: partition } },
    ],
  ];
}

/** The fault controls of tidemark dev. They need no data from the cluster, which may be down. */
export function DevBar({ dev, route, onMessage }: { dev: Polled<DevState>; route: Route; onMessage: (message: string) => void }) {
  const [busy, setBusy] = useState(false);
  const [selected, setSelected] = useState<string>();
  const running = useRef(new Set<string>());
  const { data, error } = dev;
  if (!data) return error ? null : <div class="devbar" />; // so that the page does not jump
  const run = (verb: string, selector: Target["selector"] & { all?: boolean } = {}) => {
    // A repeated fault would hit the next leader or follower.
    const command = JSON.stringify([verb, selector]);
    if (running.current.has(command)) return;
    running.current.add(command);
    setBusy(true);
    post<DevState>("dev", { verb, ...selector })
      .then(({ notes = [] }) => notes.length && onMessage(notes.map((note) => `${sentence(note)}.`).join(" ")))
      .catch((e: unknown) => {
        const error = asApiError(e);
        if (error.status !== 0) onMessage(sentence(error.message)); // 0: this node was the target
      })
      .finally(() => {
        running.current.delete(command);
        setBusy(running.current.size > 0);
        apiEvents.dispatchEvent(new Event("changed"));
      });
  };
  const targets = targetsOf(data, route),
    target = targets.flat().find((t) => t.name === selected),
    hints = new Set(verbs.map((v) => target && obstacle(data, target, v))),
    watch = data.loadTopic && partitionHref({ topic: data.loadTopic, partition: 0 });
  return (
    <section aria-label="Local cluster controls" aria-busy={busy} onClickCapture={(e) => isRepeatedClick(e) && e.stopPropagation()}>
      <div class={error ? "devbar stale" : "devbar"}>
        <strong>Faults</strong>
        {targets.map((group) => (
          <div class="targets">
            {group.map((t) => (
              <TargetButton key={t.name} target={t} open={t === target} onClick={() => setSelected(t === target ? undefined : t.name)} />
            ))}
          </div>
        ))}
        {data.nodes.some(isFaulty) && <button onClick={() => run("heal", { all: true })}>Heal all</button>}
        <div class="row">
          {watch && watch !== href(route.path) && <a href={watch}>Watch replication</a>}
          <button class={data.loadTopic ? "" : "primary"} onClick={() => run(data.loadTopic ? "stop-load" : "start-load")}>
            <Icon name={data.loadTopic ? "pause" : "play"} />
            {data.loadTopic ? "Stop" : "Start"} sample load
          </button>
        </div>
      </div>
      {target && (
        <div class="faults" role="group" aria-label={`Faults for ${target.name}`}>
          <strong>{capitalize(target.name)}</strong>
          {verbs.map((v) => {
            const offered = obstacle(data, target, v) === undefined;
            return (
              <button
                key={v.verb}
                aria-label={`${capitalize(v.verb)} ${target.name}`}
                title={v.help}
                aria-disabled={!offered} // a disabled button would lose the keyboard focus
                onClick={() => offered && run(v.verb, target.selector)}
              >
                <Icon name={v.icon} />
                {capitalize(v.verb)}
              </button>
            );
          })}
          {[...hints].map((hint) => hint && <span class="muted">{hint}</span>)}
          {!data.direct && data.lab && (
            <a href={data.lab + location.hash} title="The address of tidemark dev responds while any or all nodes are down">
              Open at dev's address
            </a>
          )}
        </div>
      )}
    </section>
  );
}

function TargetButton({ target: t, open, onClick }: { target: Target; open: boolean; onClick: () => void }) {
  const states = new Set(t.nodes?.map(stateOf)),
    state = states.size > 1 ? "mixed" : [...states][0];
  return (
    <button class={`target ${state ?? "role"}`} aria-expanded={open} title={`Faults for ${t.name}`} onClick={onClick}>
      {t.label} <span class="muted">{state === "running" || state === "mixed" ? t.note : state}</span>
      <Icon name="down" />
    </button>
  );
}
