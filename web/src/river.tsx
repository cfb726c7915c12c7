// A bar chart of a topic's write volume over the last day, computed from the log's time index.
// SPDX-License-Identifier: Apache-2.0
import { useEffect, useState } from 'preact/hooks'
import { type Row, quoted, rows } from './api'
import { partitionsOf } from './reader'
import { ask } from './route'
import { clock, count, day } from './words'

const DAY_MS = 86400e3
const STEP_MIN_MS = 1000
const LOOKUPS_MAX = 180
/** Maximum number of UNION terms that the server accepts in one query. */
const TERMS_MAX = 90

type Flow = { from: number; step: number; counts: number[] }

/** Runs many small selects in batches, and returns the first row of each. */
async function all(selects: string[], signal: AbortSignal) {
  const found: Row[] = []
  for (let at = 0; at < selects.length; at += TERMS_MAX) {
    const some = selects
      .slice(at, at + TERMS_MAX)
      .map((select) => `select * from (${select} limit 1)`)
    found.push(...(await rows<Row>(some.join(' union all '), undefined, signal)))
  }
  return found
}

async function flowOf(topic: string, signal: AbortSignal): Promise<Flow | null> {
  const partitions = await partitionsOf(topic)
  const table = quoted(topic)
  const parts = Math.min(60, Math.floor(LOOKUPS_MAX / Math.max(partitions.length, 1)))
  if (parts < 12) return null
  const firsts = await all(
    partitions.map(
      ({ partition }) => `select _timestamp from ${table} where _partition = ${partition}`,
    ),
    signal,
  )
  if (firsts.length === 0) return null
  const now = Date.now()
  const first = Math.min(...firsts.map((row) => row._timestamp as number))
  const from = Math.min(Math.max(now - DAY_MS, first), now - parts * STEP_MIN_MS)
  const step = (now - from) / parts
  const selects = partitions.flatMap(({ partition }) =>
    Array.from(
      { length: parts },
      (_, at) =>
        `select ${at} as at, _partition, _offset from ${table} ` +
        `where _partition = ${partition} and _timestamp >= ${Math.floor(from + at * step)}`,
    ),
  )
  const places = await all(selects, signal)
  const counts = new Array<number>(parts).fill(0)
  for (const { partition, end_offset: end } of partitions) {
    const offsets = new Array<number>(parts + 1).fill(end)
    for (const row of places)
      if (row._partition === partition) offsets[row.at as number] = row._offset as number
    for (let at = 0; at < parts; at++) counts[at] += Math.max(offsets[at + 1] - offsets[at], 0)
  }
  return { from, step, counts }
}

export function River({ topic }: { topic: string }) {
  const [flow, setFlow] = useState<Flow | null>(null)
  useEffect(() => {
    const stop = new AbortController()
    flowOf(topic, stop.signal).then(setFlow, () => {})
    return () => stop.abort()
  }, [topic])
  if (!flow) return null
  const { from, step, counts } = flow
  const top = Math.max(...counts, 1)
  const to = from + counts.length * step
  const name = (ms: number) =>
    day(ms) === day(to)
      ? clock(ms).slice(0, to - from < 6e5 ? 8 : 5)
      : `${day(ms).slice(5)} ${clock(ms).slice(0, 5)}`
  return (
    <div class="river">
      <svg
        role="img"
        aria-label={`Offsets written since ${name(from)}, in ${counts.length} steps. Click a bar to read from there.`}
      >
        <svg
          viewBox={`0 0 ${counts.length * 10} 36`}
          width="100%"
          height="36"
          preserveAspectRatio="none"
        >
          {counts.map((value, at) => (
            <g
              key={at}
              onClick={() =>
                ask({ from: `time:${Math.floor(from + at * step)}`, record: null, follow: null })
              }
            >
              <title>{`${count(value)} from ${name(from + at * step)}`}</title>
              <rect class="ground" x={at * 10} width="10" height="36" />
              <rect x={at * 10} width="8" y={36 - (36 * value) / top} height={(36 * value) / top} />
            </g>
          ))}
        </svg>
        <text x="0" y="52">
          {name(from)}
        </text>
        <text x="50%" y="52" text-anchor="middle">
          {name((from + to) / 2)}
        </text>
        <text x="100%" y="52" text-anchor="end">
          now
        </text>
      </svg>
    </div>
  )
}
