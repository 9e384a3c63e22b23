import { useEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import { clock, lowerBound, tickLabels } from "../format";
import { numberParam } from "../router";
import { useTheme } from "../theme";
import type { Series } from "../types";
import { Choice } from "./ui";

export interface Line {
  label: string;
  values: Series;
  /** A CSS variable. */
  color: string;
  /** Marks the values that are lower bounds. */
  lowerBounds?: boolean[];
}

interface Props {
  title: string;
  hint?: string;
  times: number[];
  lines: Line[];
  format: (value: number | null | undefined) => string;
  /** The values are whole numbers that hold until the next sample. */
  stepped?: boolean;
  /** The values can be fractions of the unit. Otherwise the axis has whole numbers only. */
  fractional?: boolean;
  /** Replaces the latest value in the legend. */
  summarize?: (values: Series) => number | null;
  /** Values are unknown for a time, so a summary is a lower bound. */
  gaps?: boolean;
}

const height = 140;
const cssColor = (name: string) => getComputedStyle(document.documentElement).getPropertyValue(name).trim();
const wholeSteps = Array.from({ length: 14 }, (_, power) => [1, 2, 5].map((n) => n * 10 ** power)).flat();

/** Splits a line into its exact values and its lower bounds, which are dashed. The two parts share their ends. */
function strokes(line: Line): { line: Line; values: Series; dashed: boolean }[] {
  const bounds = line.lowerBounds;
  if (!bounds) return [{ line, values: line.values, dashed: false }];
  return [false, true].map((dashed) => ({
    line,
    dashed,
    values: line.values.map((v, i) => (bounds[i] === dashed || bounds[i - 1] === dashed ? v : null)),
  }));
}

function options({ lines, format, stepped, fractional }: Props, width: number, onHover: (index?: number) => void): uPlot.Options {
  const axis = { stroke: cssColor("--muted"), font: `11px ${cssColor("--font")}`, ticks: { show: false } };
  return {
    width,
    height,
    legend: { show: false },
    padding: [8, 26, 0, 0],
    cursor: { y: false, drag: { x: false, y: false }, points: { size: 6 } },
    scales: { y: { range: (_u, _min, max) => [0, (fractional ? max || 1 : Math.max(max ?? 0, 1)) * 1.2] } },
    hooks: { setCursor: [(u) => onHover(u.cursor.idx ?? undefined)] },
    axes: [
      {
        ...axis,
        size: 24,
        space: 64,
        grid: { show: false },
        values: (_u, ticks, _axis, _space, step) => ticks.map((t) => clock(t * 1000).slice(0, step < 60 ? 8 : 5)),
      },
      {
        ...axis,
        size: 62,
        space: 32,
        grid: { stroke: cssColor("--grid"), width: 1 },
        ...(!fractional && { incrs: wholeSteps }),
        values: (_u, ticks) => tickLabels(ticks, format),
      },
    ],
    series: [
      {},
      ...lines.flatMap(strokes).map(({ line, dashed }) => ({
        stroke: cssColor(line.color),
        dash: dashed ? [5, 4] : undefined,
        width: 1.75,
        fill: lines.length <= 2 ? `${cssColor(line.color)}14` : undefined,
        points: { show: false },
        ...(stepped && { paths: uPlot.paths.stepped?.({ align: 1 }) }),
      })),
    ],
  };
}

/** A time series chart. Its legend shows the latest values, or those under the pointer. */
export function Chart(props: Props) {
  const { title, hint, times, lines, format, summarize, gaps } = props;
  const box = useRef<HTMLDivElement>(null),
    plot = useRef<uPlot | undefined>(undefined),
    latest = useRef(props);
  latest.current = props;
  const [hover, setHover] = useState<number>();
  const theme = useTheme(),
    shape = lines.map((line) => line.label + line.color + !line.lowerBounds).join();
  useEffect(() => {
    const element = box.current;
    if (!element) return;
    const u = (plot.current = new uPlot(options(latest.current, element.clientWidth, setHover), [[]], element));
    const resize = new ResizeObserver(() => u.setSize({ width: element.clientWidth, height }));
    resize.observe(element);
    return () => {
      resize.disconnect();
      u.destroy();
    };
  }, [theme, shape]);
  useEffect(() => plot.current?.setData([times, ...lines.flatMap(strokes).map((s) => s.values)]), [times, lines, theme]);
  const shown = (values: Series) => (hover !== undefined ? values[hover] : summarize ? summarize(values) : values.at(-1));
  const isBound = (line: Line) => (hover === undefined && summarize ? gaps : line.lowerBounds?.at(hover ?? -1));
  return (
    <section class="card chart">
      <div class="chart-title">
        <h3>{title}</h3>
        <span>{hover === undefined ? hint : clock((times[hover] ?? 0) * 1000)}</span>
      </div>
      <ul class="legend">
        {lines.map((line) => (
          <li key={line.label}>
            <i style={{ background: `var(${line.color})` }} />
            {line.label}: <b>{lowerBound(format(shown(line.values)), isBound(line))}</b>
          </li>
        ))}
      </ul>
      <div class="plot" ref={box} role="img" aria-label={`${title} over time`} />
    </section>
  );
}

export const rangeMinutes = (query: URLSearchParams) => Math.min(numberParam(query, "minutes") || 15, 60);

export const RangeChoice = ({ query }: { query: URLSearchParams }) => (
  <Choice
    label="Time range"
    param="minutes"
    current={rangeMinutes(query)}
    options={[
      [5, "5 min"],
      [15, "15 min"],
      [60, "1 h"],
    ]}
  />
);
