// Explains why a group is not making progress, like `leat group why` and `leat consumer why`.
// SPDX-License-Identifier: Apache-2.0
import { get } from './api'
import type { Group } from './live'
import { count, plural } from './words'

export type Reason = {
  what: string
  /** The suggested action, or null if no action is needed. */
  fix: string | null
  /** The partition that the reason refers to. */
  topic?: string
  partition?: number
  committed?: number
}
/** JetStream's response. */
type Hold = {
  why?: string
  fix?: string
  num_pending?: number
  error?: { description: string }
}

/** Consumers commit every 5 seconds, so a shorter watch would report healthy ones as stuck. */
const WATCH_MS = 6000

/** For a group that may be stuck, the response takes up to WATCH_MS. */
export async function reasonOf({ type, name }: Group): Promise<Reason> {
  const query = new URLSearchParams({ group: name, type, watch: String(WATCH_MS) })
  const answer = JSON.parse(await get(`api/v1/groups/why?${query}`))
  if (type !== 'jetstream')
    return { ...answer, what: answer.what.replace(/(?<= )\d+(?= records)/g, count) }
  const { why, fix, num_pending: pending = 0, error }: Hold = answer
  if (!why) return { what: `${error?.description ?? 'JetStream gave no reason'}.`, fix: null }
  const rest = pending > 0 ? `; ${plural(pending, 'message')} not delivered yet` : ''
  return { what: `${why[0].toUpperCase()}${why.slice(1)}${rest}.`, fix: fix ?? null }
}
