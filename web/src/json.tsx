// Renders a JSON value as a tree, or as one line of a table.
// SPDX-License-Identifier: Apache-2.0
import type { Value } from './api'
import { parse, stringify } from './exact'
import { timeText } from './times'
import { plural, textOf } from './words'

export type Json = null | boolean | number | bigint | string | Json[] | { [name: string]: Json }

/** Parses a value, or returns undefined if it is not JSON. */
export function jsonOf(value: Value): Json | undefined {
  if (typeof value !== 'string') return typeof value === 'number' ? value : undefined
  try {
    return parse(value)
  } catch {
    return undefined
  }
}

export const isTree = (value: unknown): value is Json[] | { [name: string]: Json } =>
  typeof value === 'object' && value !== null

export const member = (value: Json | undefined, name: string) =>
  isTree(value) ? (value as Record<string, Json | undefined>)[name] : undefined

/** Returns a value as one line; callers cut it to the space that they have. */
export const brief = (value: Json | undefined, type?: Json) =>
  isTree(value)
    ? stringify(value)
    : value === undefined
      ? ''
      : (timeText(value, type) ?? String(value))

type FieldsProps = { value: Value; timeTypes?: Value; without: string[] }

export function Fields({ value, timeTypes = null, without }: FieldsProps) {
  const json = jsonOf(value)
  const types = jsonOf(timeTypes)
  if (!isTree(json) || Array.isArray(json))
    return (
      <div class="fields">
        <span>{timeText(json, types) ?? textOf(value).slice(0, 400)}</span>
      </div>
    )
  return (
    <div class="fields">
      {Object.entries(json)
        .filter(([name]) => !without.includes(name))
        .slice(0, 12)
        .map(([name, field]) => (
          <span key={name}>
            <i>{name}</i> {brief(field, member(types, name)).slice(0, 100)}{' '}
          </span>
        ))}
    </div>
  )
}

type TreeProps = {
  value: Json
  /** The corresponding part of the column _time_types. */
  types?: Json
  /** Called for top-level fields only, because these are columns in SQL. */
  onValue?: (name: string, value: Json) => void
  pins?: string[]
  onPin?: (name: string) => void
}

const shortened = (text: string) => (text.length > 5000 ? `${text.slice(0, 5000)}…` : text)

const Leaf = ({ value, type }: { value: Json; type?: Json }) =>
  typeof value === 'string' ? (
    <span class="s">{shortened(JSON.stringify(value))}</span>
  ) : (
    <span class={value === null ? 'dim' : ''}>{timeText(value, type) ?? String(value)}</span>
  )

export function Tree({ value, types, onValue, pins = [], onPin }: TreeProps) {
  if (!isTree(value))
    return (
      <ul>
        <li>
          <Leaf value={value} type={types} />
        </li>
      </ul>
    )
  return (
    <ul>
      {Object.entries(value).map(([name, field]) => (
        <li key={name}>
          {isTree(field) ? (
            <details open={Object.keys(field).length <= 8}>
              <summary>
                <span class="k">{name}</span>{' '}
                <span class="dim">
                  ({plural(Object.keys(field).length, Array.isArray(field) ? 'item' : 'field')})
                </span>
              </summary>
              <Tree value={field} types={member(types, name)} />
            </details>
          ) : (
            <>
              <span class="k">{name}:</span>{' '}
              {onValue ? (
                <button
                  type="button"
                  class="leaf"
                  title="Show only records with this value"
                  onClick={() => onValue(name, field)}
                >
                  <Leaf value={field} type={member(types, name)} />
                </button>
              ) : (
                <Leaf value={field} type={member(types, name)} />
              )}
            </>
          )}
          {onPin && !isTree(field) && (
            <button
              type="button"
              class="pinner"
              aria-pressed={pins.includes(name)}
              title={`Column ${name}`}
              aria-label={`Column ${name}`}
              onClick={() => onPin(name)}
            >
              ▥
            </button>
          )}
        </li>
      ))}
    </ul>
  )
}
