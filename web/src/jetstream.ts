// Requests to the JetStream API. The server relays them on behalf of the console's user.
// SPDX-License-Identifier: Apache-2.0
import { send } from './api'
import { parse, stringify } from './exact'

export type Config = { name: string } & Record<string, unknown>
export type StreamInfo = {
  config: Config & { subjects?: string[] }
  created: string
  state: {
    messages: number
    bytes: number
    first_seq: number
    last_seq: number
    num_subjects?: number
    consumer_count: number
  }
  /** Only the streams of a cluster have a Raft group. */
  cluster?: {
    raft_group?: string
    leader?: string
    replicas?: { name: string; current: boolean; offline?: boolean }[]
  }
}
export type ConsumerInfo = {
  name: string
  config: Config & { filter_subject?: string; filter_subjects?: string[] }
  delivered: { stream_seq: number }
  ack_floor: { stream_seq: number }
  num_pending: number
  num_ack_pending: number
  num_redelivered: number
  num_waiting: number
  paused?: boolean
}

async function request<T>(route: string, api: string, body?: object): Promise<T> {
  const answer = await send(`api/v1/jetstream/${route}?api=${encodeURIComponent(api)}`, {
    method: 'POST',
    body: body && stringify(body),
  })
  return parse(await answer.text())
}
export const describe = <T>(api: string, body?: object) => request<T>('describe', api, body)
export const alter = <T>(api: string, body?: object) => request<T>('alter', api, body)

/** Reads all pages of a list. The names of items whose leader did not respond go to missing. */
async function list<T>(api: string, field: string, missing: string[] = []): Promise<T[]> {
  const all: T[] = []
  for (;;) {
    const offset = all.length + missing.length
    const page = await describe<Record<string, unknown>>(api, { offset })
    all.push(...((page[field] ?? []) as T[]))
    missing.push(...((page.missing ?? []) as string[]))
    const next = all.length + missing.length
    if (next === offset || next >= Number(page.total)) return all
  }
}

/** Returns the nodes of a cluster's stream, with the leader first. */
export function nodesOf({ cluster }: StreamInfo): string[] {
  if (!cluster?.raft_group) return []
  const others = (cluster.replicas ?? []).map(({ name, current, offline }) =>
    offline ? `${name} (offline)` : current ? name : `${name} (not in sync)`,
  )
  return [cluster.leader ?? 'none', ...others]
}

export const listStreams = (missing?: string[]) =>
  list<StreamInfo>('STREAM.LIST', 'streams', missing)
export const listConsumers = (stream: string) =>
  list<ConsumerInfo>(`CONSUMER.LIST.${stream}`, 'consumers')
