// A JSON value as a tree, and in a line of a table.
// SPDX-License-Identifier: Apache-2.0
import type { Value } from './api'
import { parse } from './exact'
import { textOf } from './words'

export type Json = null | boolean | number | bigint | string | Json[] | { [name: string]: Json }

/** undefined: it is no JSON. */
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

/** Lists and objects are their length. */
export const brief = (value: Json | undefined) =>
  Array.isArray(value)
    ? `[${value.length}]`
    : isTree(value)
      ? `{${Object.keys(value).length}}`
      : value === undefined
        ? ''
        : String(value)

export function Fields({ value, without }: { value: Value; without: string[] }) {
  const json = jsonOf(value)
  if (!isTree(json) || Array.isArray(json))
    return (
      <div class="fields">
        <span>{textOf(value).slice(0, 400)}</span>
      </div>
    )
  return (
    <div class="fields">
      {Object.entries(json)
        .filter(([name]) => !without.includes(name))
        .slice(0, 12)
        .map(([name, field]) => (
          <span key={name}>
            <i>{name}</i> {brief(field).slice(0, 100)}{' '}
          </span>
        ))}
    </div>
  )
}

type TreeProps = {
  value: Json
  /** For the fields at the top, which are columns in SQL. */
  onValue?: (name: string, value: Json) => void
  pins?: string[]
  onPin?: (name: string) => void
}

const shortened = (text: string) => (text.length > 5000 ? `${text.slice(0, 5000)}…` : text)

const Leaf = ({ value }: { value: Json }) =>
  typeof value === 'string' ? (
    <span class="s">{shortened(JSON.stringify(value))}</span>
  ) : (
    <span class={value === null ? 'dim' : ''}>{String(value)}</span>
  )

export function Tree({ value, onValue, pins = [], onPin }: TreeProps) {
  if (!isTree(value))
    return (
      <ul>
        <li>
          <Leaf value={value} />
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
                <span class="k">{name}</span> <span class="dim">{Object.keys(field).length}</span>
              </summary>
              <Tree value={field} />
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
                  <Leaf value={field} />
                </button>
              ) : (
                <Leaf value={field} />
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
