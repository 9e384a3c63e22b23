import { useRef } from "preact/hooks";
import { useCluster } from "../cluster";
import { bytes, capitalize, duration, integer, visible } from "../format";
import { type Health, lagCause, lagText } from "../health";
import { drawnLag, logScale, type LogScale } from "../logscale";
import type { PartitionDetail, ReplicaLog } from "../types";
import { Badge } from "./ui";

/** The parts of a log that are known. It is live if its own broker reported it just now. */
interface Replica {
  id: number;
  log: Partial<ReplicaLog>;
  live: boolean;
}

function membership(p: PartitionDetail, { id, live }: Replica): Health {
  if (id === p.leader) return { tone: live ? "info" : "unknown", label: "Leader" };
  if (p.isr?.includes(id)) return { tone: live ? "ok" : "unknown", label: "In ISR" };
  if (p.adding?.includes(id)) return { tone: "info", label: "Being added" };
  return { tone: live ? "warn" : "bad", label: p.elr?.includes(id) ? "Out of ISR, eligible" : "Out of ISR" };
}

/** Each replica's log as a bar on a common offset axis. */
export function ReplicaBars({ partition: p }: { partition: PartitionDetail }) {
  const lastSeen = useRef<Record<string, ReplicaLog>>({});
  const worstSpread = useRef(0);
  Object.assign(lastSeen.current, p.logs);
  const replicas = p.replicas.map((id): Replica => {
    const own = p.logs[id],
      fetched = id === p.leader ? p.logEnd : (p.followers?.find((f) => f.broker === id)?.logEnd ?? -1);
    return { id, live: own !== undefined, log: own ?? { ...lastSeen.current[id], ...(fetched >= 0 && { logEnd: fetched }) } };
  });
  const leader = replicas.find((r) => r.id === p.leader)?.log;
  const scale = logScale(
    replicas.flatMap((r) => r.log.logStart ?? []),
    [...replicas.flatMap((r) => r.log.logEnd ?? []), leader?.lastStable ?? -1].filter((offset) => offset >= 0),
    worstSpread.current,
  );
  worstSpread.current = p.isr?.length === p.replicas.length ? 0 : scale.spread;
  return (
    <div class="replicas">
      {replicas.map((r) => (
        <Row key={r.id} partition={p} replica={r} leader={leader} scale={scale} />
      ))}
      <div class="replica axis" aria-hidden="true">
        <div class="ticks">
          <span>{scale.zoomFrom === undefined && integer(scale.start)}</span>
          {scale.zoomFrom !== undefined && (
            <span class="zoom" style={{ left: `${scale.at(scale.zoomFrom)}%` }}>
              {integer(scale.zoomFrom)}
            </span>
          )}
          <span>{integer(scale.end)}</span>
        </div>
      </div>
      <ul class="legend">
        <li>
          <i class="committed" />
          Committed
        </li>
        <li>
          <i class="unstable" />
          Above the last stable offset
        </li>
        <li>
          <i class="uncommitted" />
          Above the high watermark
        </li>
        <li>
          <i class="behind" />
          Not replicated yet
        </li>
        <li>
          <i class="watermark" />
          Leader's high watermark
        </li>
      </ul>
    </div>
  );
}

function Row({
  partition: p,
  replica,
  leader,
  scale,
}: {
  partition: PartitionDetail;
  replica: Replica;
  leader?: Partial<ReplicaLog>;
  scale: LogScale;
}) {
  const { view } = useCluster();
  const { id, log, live } = replica,
    rack = view.brokers.find((b) => b.id === id)?.rack;
  const reported = p.followers?.find((f) => f.broker === id),
    follower = reported && { ...reported, ...(live && drawnLag(reported, log.logEnd, p.logs[p.leader]?.logEnd)) },
    cause = follower && lagCause(follower);
  const segment = (kind: string, from?: number, to?: number) =>
    from !== undefined &&
    to !== undefined && (
      <div class={kind} style={{ left: `${scale.at(from)}%`, width: `${Math.max(0, scale.at(to) - scale.at(from))}%` }} />
    );
  const numbers: [string, number | undefined][] = [
    ["Log start", log.logStart],
    ["Last stable", log.lastStable],
    ["High watermark", log.highWatermark],
    ["Log end", log.logEnd],
  ];
  return (
    <div class="replica" role="group" aria-label={`Replica on broker ${id}`}>
      <div class="who">
        <div>
          <strong>Broker {id}</strong> {rack && <span class="muted small">rack {visible(rack)}</span>}
        </div>
        <Badge {...membership(p, replica)} />
      </div>
      <div>
        <div class="log" aria-hidden="true">
          {live ? segment("committed", log.logStart, log.lastStable) : segment("last-known", log.logStart ?? scale.start, log.logEnd)}
          {live && segment("unstable", log.lastStable, log.highWatermark)}
          {live && segment("uncommitted", log.highWatermark, log.logEnd)}
          {segment("behind", log.logEnd, leader?.logEnd)}
          {scale.zoomFrom !== undefined && <div class="break" style={{ left: `${scale.at(scale.zoomFrom)}%` }} />}
          {leader?.highWatermark !== undefined && <div class="watermark" style={{ left: `${scale.at(leader.highWatermark)}%` }} />}
          {log.logEnd === undefined && <span>Position unknown</span>}
        </div>
        <dl class="offsets">
          {numbers.map(([name, offset]) => (
            <div>
              <dt>{name}</dt>
              <dd>{integer(offset)}</dd>
            </div>
          ))}
        </dl>
        {(cause || log.error) && (
          <p class="cause">
            {capitalize(log.error ?? cause ?? "")}
            {follower?.detail && <span> ({follower.detail})</span>}
          </p>
        )}
      </div>
      <div class="lag">
        <strong>{!follower ? bytes(log.bytes) : follower.lag === 0 && live ? "Caught up" : capitalize(lagText(follower))}</strong>
        <span class="muted small">
          {follower && follower.lag > 0 && follower.lagBytes > 0 ? bytes(follower.lagBytes) : follower && live && bytes(log.bytes)}
          {follower && follower.lag > 0 && follower.caughtUpAgeMs > 1000 && ` · ${duration(follower.caughtUpAgeMs / 1000)}`}
        </span>
        {!live && <span class="muted small">Broker not responding</span>}
      </div>
    </div>
  );
}
