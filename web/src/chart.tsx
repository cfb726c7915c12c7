// Charts as SVG: a sparkline, and an area, lines or bars over time.
// SPDX-License-Identifier: Apache-2.0
import { useState } from 'preact/hooks'
import { clock, day, short } from './words'

const HEIGHT = 140

/** Values and their timestamps; NaN marks an unknown value. */
export type Curve = { at: number[]; values: number[] }

type Point = [x: number, y: number]

/** Returns SVG paths for a line through the points and the area below it, with gaps at NaN. */
function drawn(points: Point[], bottom: number): { line: string; area: string } {
  const parts: Point[][] = [[]]
  for (const point of points)
    if (Number.isNaN(point[1])) parts.push([])
    else parts.at(-1)!.push(point)
  const lines = parts
    .filter((part) => part.length > 0)
    .map((part) => ({
      from: part[0][0].toFixed(1),
      path: `M${part.map(([x, y]) => `${x.toFixed(1)} ${y.toFixed(1)}`).join('L')}`,
    }))
  return {
    line: lines.map(({ path }) => path).join(''),
    area: lines.map(({ path, from }) => `${path}V${bottom}H${from}Z`).join(''),
  }
}

/** Returns the maximum, or 0 if no value is known. */
const largest = (values: number[]) =>
  values.reduce((most, value) => (value > most ? value : most), 0)

export function Spark({ curve: { at, values }, bad }: { curve: Curve; bad?: boolean }) {
  const top = largest(values)
  const span = at[at.length - 1] - at[0]
  if (!(span > 0)) return <svg class="spark" aria-hidden="true" />
  const { line, area } = drawn(
    values.map((value, index) => [
      (72 * (at[index] - at[0])) / span,
      19 - (18 * value) / (top || 1),
    ]),
    20,
  )
  return (
    <svg
      class={`spark ${bad ? 'bad' : top > 0 ? '' : 'quiet'}`}
      viewBox="0 0 72 20"
      preserveAspectRatio="none"
      aria-hidden="true"
    >
      {top > 0 && <path class="under" d={area} />}
      <path d={line} />
    </svg>
  )
}

/** Rounds up to a round number whose third is also round. */
function ceiling(value: number): number {
  if (value <= 0) return 3
  const unit = 10 ** Math.floor(Math.log10(value))
  return unit * ([1.5, 3, 6, 9, 12].find((step) => step * unit >= value) ?? 12)
}

/** Returns at most six evenly spaced indexes below count. */
const spread = (count: number) => {
  const step = Math.ceil(count / 6)
  return Array.from({ length: Math.ceil(count / step) }, (_, index) => index * step)
}

const TICK_SECONDS = [
  1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10800, 21600, 43200,
]
const DAY_S = 86400

/** Returns at most six round times of the local clock, as parts of the span with their labels. */
function ticks(first: number, span: number): [number, string][] {
  const least = span / 6000
  const seconds = TICK_SECONDS.find((one) => one > least) ?? DAY_S * Math.ceil(least / DAY_S)
  const step = seconds * 1000
  const shift = new Date(first).getTimezoneOffset() * 60000
  const label = (at: number) =>
    seconds >= DAY_S ? day(at) : seconds >= 60 ? clock(at).slice(0, 5) : clock(at)
  const found: [number, string][] = []
  for (let at = Math.ceil((first - shift) / step) * step + shift; at <= first + span; at += step)
    found.push([(at - first) / span, label(at)])
  return found
}

export type Series = { name: string; values: number[]; bad?: boolean; isMain?: boolean }
type ChartProps = {
  label: string
  /** Milliseconds since 1970, or the names of the bars. */
  at: (number | string)[]
  series: Series[]
  kind: 'area' | 'lines' | 'bars'
  words?: (value: number) => string
}

export function Chart({ label, at, series, kind, words = short }: ChartProps) {
  const [here, setHere] = useState<number | null>(null)
  const top = ceiling(largest(series.flatMap(({ values }) => values)))
  const isBars = kind === 'bars'
  const first = Number(at[0])
  const span = Number(at.at(-1)) - first
  /** Bars are evenly spaced; other points are positioned by their time. */
  const x = (index: number) =>
    isBars ? (1000 * index) / at.length : span > 0 ? (1000 * (Number(at[index]) - first)) / span : 0
  const y = (value: number) => HEIGHT - (HEIGHT * Math.max(value, 0)) / top
  const path = (values: number[]) =>
    drawn(
      values.map((value, index) => [x(index), y(value)]),
      HEIGHT,
    )
  const name = (index: number) => {
    const what = at[index]
    return typeof what === 'number' ? clock(what) : what
  }
  const marks: [number, string][] = isBars
    ? spread(at.length).map((index) => [(index + 0.5) / at.length, name(index)])
    : span > 0
      ? ticks(first, span)
      : []
  const follow = (event: PointerEvent) => {
    const box = (event.currentTarget as Element).getBoundingClientRect()
    const place = (1000 * (event.clientX - box.left)) / box.width - (isBars ? 500 / at.length : 0)
    let nearest = 0
    for (let index = 1; index < at.length; index++)
      if (Math.abs(x(index) - place) < Math.abs(x(nearest) - place)) nearest = index
    setHere(nearest)
  }
  const shown = here !== null && here < at.length ? here : null
  return (
    <div class="chart">
      <svg role="img" aria-label={label}>
        {[0, 1, 2, 3].map((line) => {
          const height = HEIGHT - (HEIGHT * line) / 3
          return (
            <g key={line}>
              <line class="grid" x2="100%" y1={height} y2={height} />
              <text class="axis" x="-40" y={height + 4}>
                {words((top * line) / 3)}
              </text>
            </g>
          )
        })}
        <svg
          viewBox={`0 0 1000 ${HEIGHT}`}
          width="100%"
          height={HEIGHT}
          preserveAspectRatio="none"
          onPointerMove={follow}
          onPointerLeave={() => setHere(null)}
        >
          <rect class="ground" width="1000" height={HEIGHT} />
          {isBars &&
            series[0]?.values.map((value, index) => (
              <rect
                key={index}
                class="kafka"
                x={x(index) + 100 / at.length}
                width={800 / at.length}
                y={y(value)}
                height={HEIGHT - y(value)}
              />
            ))}
          {kind === 'area' &&
            series.map(
              ({ name: key, values }) =>
                values.length > 1 && <path key={key} class="kafka area" d={path(values).area} />,
            )}
          {!isBars &&
            series.map(
              ({ name: key, values, bad, isMain }) =>
                values.length > 1 && (
                  <path
                    key={key}
                    class={`l ${bad ? 'stuck' : series.length > 1 && !isMain ? 'other' : ''}`}
                    d={path(values).line}
                  />
                ),
            )}
          {shown !== null && !isBars && <path class="hair" d={`M${x(shown)} 0V${HEIGHT}`} />}
        </svg>
        {marks.map(([part, words], index) => (
          <text
            key={part}
            class={`axis ${index % 2 ? 'odd' : ''}`}
            x={`${part * 100}%`}
            y="160"
            text-anchor={part < 0.04 ? 'start' : part > 0.96 ? 'end' : 'middle'}
          >
            {words}
          </text>
        ))}
      </svg>
      {shown !== null && (
        <p class="readout" aria-hidden="true">
          {name(shown)}{' '}
          {series.slice(0, 6).map(({ name: key, values }) => (
            <span key={key}>
              {series.length > 1 && `${key} `}
              <b>{Number.isNaN(values[shown]) ? 'unknown' : words(values[shown] ?? 0)}</b>
            </span>
          ))}
        </p>
      )}
    </div>
  )
}
