// Searches a topic incrementally, from either end or from a position in the middle.
// SPDX-License-Identifier: Apache-2.0
import { type Bytes, Fault, type Row, type Value, query, quoted, rows } from './api'

export type Message = {
  partition: number
  offset: number
  time: number
  key: Value
  value: Value
  /** Marks which integers of the value are dates or timestamps (times.ts). */
  timeTypes: Value
  headers: string | null
  subject: string | null
  size: number
}
/** A record with its stored bytes, which differ from key and value if a schema decodes them. */
export type Stored = Message & {
  rawKey: Bytes | null
  rawValue: Bytes | null
  /** Names and values in hexadecimal. */
  rawHeaders: [string, string | null][]
}
export type Filter = { partition?: number; key?: string; where?: string; text?: string }
/** The start position: newest, oldest, a time, an offset, or a group's committed offsets. */
export type Start =
  | { kind: 'newest' | 'oldest' }
  | { kind: 'time' | 'offset'; at: number }
  | { kind: 'group'; name: string }

export type Partition = { partition: number; start_offset: number; end_offset: number }
/** The unread offsets [low, high) of a partition; edge is the timestamp that reading reached. */
type Span = { partition: number; low: number; high: number; edge: number }

/** The list holds only the beginning of values in records larger than this. */
export const WHOLE_MAX = 20000
export const COLUMNS = '_partition, _offset, _timestamp, _key, _headers, _subject, _size'
const BRIEF =
  `case when _size > ${WHOLE_MAX} then substr(_value, 1, 2000) else _value end as _value, ` +
  `case when _size <= ${WHOLE_MAX} then _time_types end as _time_types`
/** Finds text in the value, the key or the headers, ignoring the case of ASCII letters. */
const HAS_TEXT = ['_value', '_key', '_headers']
  .map((column) => `instr(lower(${column}), lower(:text))`)
  .join(' or ')
const PAGE = 100
const PIECE = 5000
const READ_MAX = 100000
export const KEPT_MAX = 10000

/** Returns the record's bound subject, or null if it has only its partition's built-in subject. */
function boundSubject(topic: string, { _subject: subject, _partition: partition }: Row) {
  const isOwn = String(subject).endsWith(`.${topic.replaceAll('.', '%2E')}.${partition}`)
  return isOwn ? null : (subject as string | null)
}

export const message = (topic: string, row: Row): Message => ({
  partition: row._partition as number,
  offset: row._offset as number,
  time: row._timestamp as number,
  key: row._key,
  value: row._value,
  timeTypes: row._time_types,
  headers: row._headers as string | null,
  subject: boundSubject(topic, row),
  size: row._size as number,
})

export const partitionsOf = (topic: string) =>
  rows<Partition>(
    'select partition, start_offset, end_offset from sys.partitions where topic = :topic order by partition',
    { topic },
  )

export const isStream = async (topic: string) =>
  (await rows("select 1 from sys.settings where topic = :topic and name = 'nats.stream'", { topic }))
    .length > 0

export class Reader {
  found: Message[] = []
  /** Number of records scanned. */
  read = 0
  isWhole = false
  /** The server's warning about the condition, such as a field that it did not find. */
  note?: string
  private spans: Span[] = []
  private held: Message[] = []
  private ends = new Map<number, number>()
  readonly isForward: boolean

  constructor(
    readonly topic: string,
    readonly filter: Filter,
    readonly start: Start,
    readonly signal: AbortSignal,
  ) {
    this.isForward = start.kind !== 'newest'
  }

  get isFiltered() {
    return !!this.filter.where || !!this.filter.text || this.filter.key !== undefined
  }

  private select(condition: string): string {
    const { key, where, text } = this.filter
    return (
      `select ${COLUMNS}, ${BRIEF} from ${quoted(this.topic)} where ${condition}` +
      `${text ? ` and (${HAS_TEXT})` : ''}` +
      `${key === undefined ? '' : ' and _key = :key'}${where ? ` and (${where}\n)` : ''}`
    )
  }

  private async ask(sql: string) {
    const { key, text } = this.filter
    const params = { ...(key !== undefined && { key }), ...(text && { text }) }
    const result = await query({ sql, params, signal: this.signal })
    this.note = result.end?.note
    return result.rows
  }

  async open() {
    const all = await partitionsOf(this.topic)
    const { partition } = this.filter
    const mine = all.filter((item) => partition === undefined || item.partition === partition)
    const away = mine.find(({ end_offset }) => end_offset < 0)
    if (away)
      throw new Fault(`Partition ${away.partition} cannot be read: its leader is unavailable.`)
    this.spans = mine.map((item) => ({
      partition: item.partition,
      low: item.start_offset,
      high: item.end_offset,
      edge: this.isForward ? -Infinity : Infinity,
    }))
    for (const { partition: id, end_offset } of mine) this.ends.set(id, end_offset)
    await this.move()
  }

  /** Moves each span to the start position. */
  private async move() {
    const { start } = this
    if (start.kind === 'offset')
      for (const span of this.spans) span.low = Math.max(span.low, start.at)
    if (start.kind === 'time') {
      const table = quoted(this.topic)
      const places = await Promise.all(
        this.spans.map(({ partition }) =>
          rows<Row>(
            `select _offset from ${table} where _partition = ${partition} and _timestamp >= :at limit 1`,
            { at: start.at },
            this.signal,
          ),
        ),
      )
      places.forEach((place, index) => {
        const span = this.spans[index]
        span.low = place.length ? (place[0]._offset as number) : span.high
      })
    }
    if (start.kind === 'group') {
      const committed = await rows<{ partition: number; committed: number | null }>(
        'select partition, committed from sys.lag where group_name = :name and topic = :topic',
        { name: start.name, topic: this.topic },
        this.signal,
      )
      for (const { partition, committed: at } of committed) {
        const span = this.spans.find((item) => item.partition === partition)
        if (span && at !== null) span.low = Math.max(span.low, at)
      }
    }
  }

  /** Reads until a page is full or READ_MAX records are scanned; calls onStep after each step. */
  async more(onStep: () => void): Promise<void> {
    const before = this.found.length
    const enough = this.read + READ_MAX
    const sign = this.isForward ? 1 : -1
    do {
      // Read first from the partitions that hold the others back: their records are next in time.
      const open = this.spans
        .filter(({ low, high }) => low < high)
        .sort((a, b) => (a.edge === b.edge ? 0 : sign * (a.edge - b.edge)))
      const isFirst = open.every(({ edge }) => Math.abs(edge) === Infinity)
      const next = open.slice(0, Math.min(isFirst ? open.length : Math.ceil(open.length / 2), 50))
      const piece = this.isFiltered ? PIECE : Math.max(20, Math.ceil((2 * PAGE) / next.length))
      if (next.length) await this.step(next, piece)
      this.release()
      onStep()
    } while (!this.isWhole && this.found.length < before + PAGE && this.read < enough)
  }

  private async step(spans: Span[], piece: number) {
    const parts = spans.map((span) => {
      const from = this.isForward ? span.low : Math.max(span.low, span.high - piece)
      return { span, from, to: this.isForward ? Math.min(span.high, span.low + piece) : span.high }
    })
    const conditions = parts.map(({ span, from, to }) =>
      this.select(`_partition = ${span.partition} and _offset >= ${from} and _offset < ${to}`),
    )
    const [matches, times] = await Promise.all([
      this.ask(conditions.join(' union all ')),
      // Without a filter, the returned records already show which timestamp was reached.
      this.isFiltered
        ? this.timesAt(
            parts.map(({ span, from, to }) => [span.partition, this.isForward ? to : from]),
          )
        : null,
    ])
    for (const { span, from, to } of parts) {
      const mine = (times ?? matches).filter((row) => row._partition === span.partition)
      const last = mine.at(this.isForward ? -1 : 0)
      this.read += to - from
      if (this.isForward) span.low = to
      else span.high = from
      if (last) span.edge = last._timestamp as number
    }
    this.held.push(...matches.map((row) => message(this.topic, row)))
  }

  /** Returns the timestamp of the first record at or after each [partition, offset]. */
  private timesAt(places: [number, number][]) {
    const table = quoted(this.topic)
    const parts = places.map(
      ([partition, offset]) =>
        `select * from (select _partition, _timestamp from ${table} ` +
        `where _partition = ${partition} and _offset >= ${offset} limit 1)`,
    )
    return rows<Row>(parts.join(' union all '), undefined, this.signal)
  }

  /** Moves to found the held records that no unread record can precede. */
  private release() {
    const open = this.spans.filter(({ low, high }) => low < high)
    this.isWhole = open.length === 0
    const sign = this.isForward ? 1 : -1
    const front = Math.min(...open.map(({ edge }) => sign * edge))
    const isReady = ({ time }: Message) => this.isWhole || sign * time <= front
    const ready = this.held.filter(isReady)
    this.held = this.held.filter((item) => !isReady(item))
    ready.sort(
      (a, b) => sign * (a.time - b.time || a.partition - b.partition || a.offset - b.offset),
    )
    this.found = [...this.found, ...ready]
  }

  /** Returns the new records, or only the newest if there are many; all is their total count. */
  async follow(): Promise<{ fresh: Message[]; all: number }> {
    const now = await partitionsOf(this.topic)
    const parts = []
    let all = 0
    for (const { partition, end_offset } of now) {
      const before =
        this.ends.get(partition) ?? (this.filter.partition === undefined ? 0 : end_offset)
      if (end_offset <= before) continue
      all += end_offset - before
      parts.push({ partition, before, end: end_offset })
      this.ends.set(partition, end_offset)
    }
    if (parts.length === 0) return { fresh: [], all }
    const most = Math.ceil(200 / parts.length)
    const found = await this.ask(
      parts
        .slice(0, 200)
        .map(({ partition, before, end }) =>
          this.select(
            `_partition = ${partition} and _offset >= ${Math.max(before, end - (this.isFiltered ? PIECE : most))} ` +
              `and _offset < ${end}`,
          ),
        )
        .join(' union all '),
    )
    const fresh = found
      .map((row) => message(this.topic, row))
      .sort((a, b) => b.time - a.time || b.offset - a.offset)
    return { fresh, all }
  }
}
