/** Maps offsets to percentages of a bar. */
export interface LogScale {
  start: number;
  end: number;
  /** The distance between the replicas that the scale was chosen for. */
  spread: number;
  /** Offsets from here on are magnified. */
  zoomFrom?: number;
  at: (offset: number) => number;
}

const zoomedOffsetsMin = 5000,
  compressedPercent = 15;

/**
 * Replicas differ near the log end, by a tiny share of a long log, so the scale compresses what they all have.
 * The magnified part changes in large steps and covers at least minSpread, so that a lag visibly grows and shrinks.
 */
export function logScale(starts: number[], positions: number[], minSpread = 0): LogScale {
  const end = Math.max(0, ...positions),
    start = starts.length ? Math.min(...starts, ...positions) : 0;
  const spread = Math.max(end - Math.min(end, ...positions), minSpread);
  let zoomed = zoomedOffsetsMin;
  while (zoomed < 1.1 * spread) zoomed *= 4;
  const between = (offset: number, from: number, to: number) => (to > from ? Math.min(Math.max((offset - from) / (to - from), 0), 1) : 0);
  if (zoomed > (end - start) / 2) return { start, end, spread, at: (offset) => 100 * between(offset, start, end) };
  const zoomFrom = end - zoomed;
  return {
    start,
    end,
    spread,
    zoomFrom,
    at: (offset) => compressedPercent * between(offset, start, zoomFrom) + (100 - compressedPercent) * between(offset, zoomFrom, end),
  };
}

interface Lag {
  lag: number;
  lagBytes: number;
}

/**
 * The lag between two drawn logs. The leader's own figure is from the follower's last fetch,
 * so it would contradict the offsets beside it. The bytes keep the reported mean record size.
 */
export function drawnLag(reported: Lag, logEnd = -1, leaderLogEnd = -1): Lag {
  if (reported.lag < 0 || logEnd < 0 || leaderLogEnd < 0) return reported;
  const lag = Math.max(0, leaderLogEnd - logEnd);
  return { lag, lagBytes: reported.lag > 0 ? Math.round((reported.lagBytes * lag) / reported.lag) : 0 };
}
