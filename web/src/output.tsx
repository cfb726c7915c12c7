// Charts and lists the newest rows of a continuous query's output, as they change.
// SPDX-License-Identifier: Apache-2.0
import { quoted, type Row, rows } from './api'
import { Chart, type Series } from './chart'
import { brief, isTree, type Json, jsonOf } from './json'
import { useOwnLive } from './live'
import { Select } from './parts'
import { partitionsOf } from './reader'
import { link, place } from './route'
import { type Column, Loaded, Section, Table } from './table'
import { isNumber, moment, number, plural, textOf } from './words'

type Item = { written: number; fields: Record<string, Json> }

const RECORDS_MAX = 2000
/** The server limits the number of UNION terms in one query. */
const PARTITIONS_MAX = 90
const LISTED_MAX = 20
const BARS_MAX = 30
const LINES_MAX = 8

/** Returns the newest rows, oldest first. In a compacted topic, a row replaces that of its key. */
async function newestOf(topic: string): Promise<Item[]> {
  const [all, [policy]] = await Promise.all([
    partitionsOf(topic),
    rows<Row>("select value from sys.settings where topic = :topic and name = 'cleanup.policy'", {
      topic,
    }),
  ])
  const partitions = all.slice(0, PARTITIONS_MAX)
  const selects = partitions.map(
    ({ partition, end_offset: end }) =>
      `select _key, _timestamp, _value from ${quoted(topic)} where _partition = ${partition} ` +
      `and _offset >= ${end - Math.ceil(RECORDS_MAX / partitions.length)}`,
  )
  const records = selects.length ? await rows<Row>(selects.join(' union all ')) : []
  const isCompacted = String(policy?.value).includes('compact')
  const latest = new Map(records.map((row, at) => [isCompacted ? JSON.stringify(row._key) : at, row]))
  return [...latest.values()]
    .flatMap(({ _timestamp: written, _value: value }) => {
      const json = jsonOf(value)
      const fields = isTree(json) && !Array.isArray(json) ? json : { value: json ?? textOf(value) }
      return value === null ? [] : [{ written: written as number, fields }]
    })
    .sort((a, b) => a.written - b.written)
}

const isTime = (name: string, value: Json) =>
  /time|window|minute|hour|day|^ts$|_at$/i.test(name) && typeof value === 'number' && value > 1e11

/** Draws a line for each category if the rows have a time, and otherwise a bar for each row. */
function Plot({ items }: { items: Item[] }) {
  const sample = Object.entries(items.at(-1)!.fields)
  const named = (test: (name: string, value: Json) => boolean) =>
    sample.filter(([name, value]) => test(name, value)).map(([name]) => name)
  const [time] = named(isTime)
  const [category] = named((_, value) => typeof value === 'string')
  const measures = named((name, value) => isNumber(value) && !isTime(name, value))
  if (measures.length === 0) return null
  const { query } = place.value
  const measure = measures.includes(query.measure) ? query.measure : measures.at(-1)!
  const valueOf = (item?: Item) => Number(item?.fields[measure] ?? NaN)
  const categoryOf = ({ fields }: Item) => (category ? brief(fields[category]) : measure)
  const timeOf = (item: Item) => (time ? Number(item.fields[time]) : item.written)
  const pick = <Select label="Value" name="measure" value={measure} options={measures} />
  if (!time && category) {
    const bars = items.toSorted((a, b) => valueOf(b) - valueOf(a)).slice(0, BARS_MAX)
    return (
      <>
        <div class="query">{pick}</div>
        <Chart
          kind="bars"
          label={`${measure} by ${category}, ${plural(bars.length, 'bar')}`}
          at={bars.map((item) => categoryOf(item).slice(0, 16))}
          series={[{ name: measure, values: bars.map((item) => valueOf(item) || 0) }]}
        />
      </>
    )
  }
  const names = [...new Set(items.map(categoryOf))].sort()
  const main = names.includes(query.line) ? query.line : names[0]
  const at = [...new Set(items.map(timeOf))].filter(Number.isFinite).sort((a, b) => a - b)
  const cells = new Map(items.map((item) => [`${timeOf(item)} ${categoryOf(item)}`, item]))
  const series = [...new Set([main, ...names])].slice(0, LINES_MAX).map(
    (name): Series => ({
      name,
      isMain: name === main,
      values: at.map((moment) => valueOf(cells.get(`${moment} ${name}`))),
    }),
  )
  return (
    <>
      <div class="query">
        {pick}
        {names.length > 1 && <Select label={category} name="line" value={main} options={names} />}
      </div>
      <Chart
        kind="lines"
        label={`${measure} over time, ${plural(at.length, 'point')}`}
        at={at}
        series={series}
      />
    </>
  )
}

function column([name, sample]: [string, Json]): Column<Item> {
  const cell = ({ fields: { [name]: value } }: Item) =>
    isTime(name, value) ? moment(value as number) : isNumber(value) ? number(value) : brief(value)
  return [name, isNumber(sample) ? 'num' : 'name apart', cell]
}

export function Output({ topic }: { topic: string }) {
  const live = useOwnLive(() => newestOf(topic), [topic])
  const sql = `select * from ${quoted(topic)} limit 100`
  const open = <a href={link(['sql'], { q: sql })}>Query it with SQL</a>
  return (
    <Section title="Newest output" act={open}>
      <Loaded live={live} empty="The query has not written any rows yet">
        {(items) => (
          <>
            <Plot items={items} />
            <div class="across spaced" tabIndex={0} role="group" aria-label="Newest rows">
              <Table
                items={items.slice(-LISTED_MAX).reverse()}
                class="snug"
                columns={Object.entries(items.at(-1)!.fields).map(column)}
              />
            </div>
          </>
        )}
      </Loaded>
    </Section>
  )
}
