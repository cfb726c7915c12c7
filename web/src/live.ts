// Live server state: lists that are polled while a page displays them.
// SPDX-License-Identifier: Apache-2.0
import { signal } from '@preact/signals'
import { useEffect, useMemo, useRef } from 'preact/hooks'
import { Fault, rows, select } from './api'
import { learn, recall } from './history'

const PAUSE_MS = 2000
/** The second poll follows quickly, because rates need two samples. */
const SECOND_MS = 700

/** Polls while it is watched and the page is visible; slow responses lengthen the interval. */
export class Live<T> {
  readonly value = signal<T | null>(null)
  readonly fault = signal<Fault | null>(null)
  private watchers = 0
  private timer = 0
  private asked = 0
  private isAsking = false

  constructor(
    private readonly read: () => Promise<T>,
    private readonly pause = PAUSE_MS,
  ) {}

  private readonly resume = () => {
    if (this.watchers > 0 && !document.hidden && !this.timer && !this.isAsking) this.now()
  }

  /** Polls immediately, and discards the response of any request still in flight. */
  async now() {
    const mine = ++this.asked
    const started = performance.now()
    clearTimeout(this.timer)
    this.timer = 0
    this.isAsking = true
    let fault: Fault | null = null
    let value: T | undefined
    try {
      value = await this.read()
    } catch (error) {
      fault = error instanceof Fault ? error : new Fault(String(error))
    }
    if (mine !== this.asked) return
    this.isAsking = false
    this.fault.value = fault
    if (value !== undefined) this.value.value = value
    if (this.watchers === 0 || document.hidden) return
    this.rest((this.asked === 1 ? SECOND_MS : this.pause) + 4 * (performance.now() - started))
  }

  private rest(pause: number) {
    this.timer = window.setTimeout(() => {
      this.timer = 0
      this.resume()
    }, pause)
  }

  watch() {
    if (this.watchers++ === 0) document.addEventListener('visibilitychange', this.resume)
    const isAhead = this.asked === 1 && !this.isAsking && !this.timer
    if (isAhead) this.rest(SECOND_MS)
    else this.resume()
    return () => {
      if (--this.watchers > 0) return
      document.removeEventListener('visibilitychange', this.resume)
      clearTimeout(this.timer)
      this.timer = 0
    }
  }
}

export function useLive<T>(live: Live<T>): T | null {
  useEffect(() => live.watch(), [live])
  return live.value.value
}

/** Polls for one component, and starts afresh when a key changes. */
export function useOwnLive<T>(read: () => Promise<T>, keys: unknown[], pause?: number): Live<T> {
  const newest = useRef(read)
  newest.current = read
  const live = useMemo(() => new Live(() => newest.current(), pause), keys)
  useLive(live)
  return live
}

const POINTS_MAX = 400

/** A time series; counters are stored as rates. key identifies its history on the server. */
export class Trail {
  at: number[] = []
  values: number[] = []
  private before: { at: number; total: number } | null = null
  private isNew = true

  constructor(readonly key = '') {}

  /** Starts with the server's history, at the first call. */
  begin(now: number) {
    const past = this.isNew && recall(this.key)
    this.isNew = false
    if (!past) return
    this.at = past.at.filter((at) => at < now)
    this.values = past.values.slice(0, this.at.length)
  }

  add(at: number, value: number) {
    this.begin(at)
    this.at.push(at)
    this.values.push(value)
    if (this.at.length <= POINTS_MAX) return
    // Half as many points, each the mean of two.
    const mean = (list: number[]) =>
      list.filter((_, i) => i % 2).map((item, i) => (item + list[2 * i]) / 2)
    this.values = mean(this.values)
    this.at = this.at.filter((_, i) => i % 2)
  }

  /** Returns true if a rate was added. */
  addTotal(at: number, total: number): boolean {
    this.begin(at)
    const { before } = this
    if (before && at - before.at < 500) return false
    this.before = { at, total }
    if (!before || total < before.total) return false
    this.add(at, ((total - before.total) * 1000) / (at - before.at))
    return true
  }

  get now() {
    return this.values.at(-1) ?? 0
  }

  /** Rates need two samples. */
  get isKnown() {
    return this.values.length > 0
  }
}

export class Trails {
  private trails = new Map<string, Trail>()
  /** The prefix is prepended to each name to form its key in the server's history. */
  constructor(private readonly prefix = '') {}

  of(name: string): Trail {
    let trail = this.trails.get(name)
    if (!trail) this.trails.set(name, (trail = new Trail(this.prefix + name)))
    return trail
  }
  /** Drops the series that are not in names. */
  keep(names: Set<string>) {
    for (const name of this.trails.keys()) if (!names.has(name)) this.trails.delete(name)
  }
}

export type Topic = {
  name: string
  partitions: number
  /** null if the leader of a partition does not respond. */
  records: number | null
  /** null if the leader of a partition does not report its size. */
  size: number | null
  internal: number
  subjects: string | null
  written: number | null
  cluster: number
}
export const topicTrails = new Trails('topic ')
export const written = new Trail('server written')
export const topics = new Live(async () => {
  const [answer] = await Promise.all([
    select(
      ['name', 'partitions', 'records', 'size', 'internal', 'subjects', 'written', 'cluster'],
      'sys.topics',
    ),
    learn(),
  ])
  const list = answer.rows as Topic[]
  const now = Date.now()
  // A sum of the counters would jump when a topic reports again after a failover.
  const rates: number[] = []
  for (const topic of list) {
    const trail = topicTrails.of(topic.name)
    if (topic.written !== null && trail.addTotal(now, topic.written) && !topic.internal)
      rates.push(trail.now)
  }
  topicTrails.keep(new Set(list.map(({ name }) => name)))
  const sum = rates.reduce((total, rate) => total + rate, 0)
  if (rates.length > 0 || list.every(({ internal }) => internal)) written.add(now, sum)
  else written.begin(now)
  return list
})

/** lag is null, and treated as 0, while the leader of a partition does not respond. In a cluster,
    members is null if the coordinator does not report it. */
export type Group = {
  name: string
  type: string
  state: string
  members: number | null
  lag: number
}
/** Explains why groups of other nodes are missing. */
export const groupsNote = signal('')
export const lagTrails = new Trails()
export const groups = new Live(async () => {
  const [answer] = await Promise.all([
    select(['name', 'type', 'state', 'members', 'lag'], 'sys.groups'),
    learn(),
  ])
  const list = answer.rows as Group[]
  groupsNote.value = answer.end?.note ?? ''
  const now = Date.now()
  for (const group of list)
    if (group.lag !== null) lagTrails.of(`${group.type} ${group.name}`).add(now, group.lag)
  lagTrails.keep(new Set(list.map(({ type, name }) => `${type} ${name}`)))
  return list
})

export type Connection = {
  id: string | number
  protocol: string
  address: string
  name: string | null
  user: string | null
  age: number
  records_in: number
  records_out: number
  bytes_in: number
  bytes_out: number
}
export const inTrails = new Trails()
export const outTrails = new Trails()
export const connections = new Live(async () => {
  const list = await rows<Connection>('select * from sys.connections')
  const now = Date.now()
  for (const { id, records_in, records_out } of list) {
    inTrails.of(String(id)).addTotal(now, records_in)
    outTrails.of(String(id)).addTotal(now, records_out)
  }
  const ids = new Set(list.map(({ id }) => String(id)))
  inTrails.keep(ids)
  outTrails.keep(ids)
  return list
})
