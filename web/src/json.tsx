// Renders a JSON value as a tree, or as one line of a table.
// SPDX-License-Identifier: Apache-2.0
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { Value } from './api'
import { parse, stringify } from './exact'
import { timeText } from './times'
import { visible } from './visible'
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

const FIELDS_MAX = 12
const shortened = (text: string, max = 5000) => (text.length > max ? `${text.slice(0, max)}…` : text)

/** Shows the fields that fit on one line, and the number of the others. */
function Line({ fields }: { fields: [name: string, text: string][] }) {
  const line = useRef<HTMLDivElement>(null)
  const [fitting, setFitting] = useState(FIELDS_MAX)
  useLayoutEffect(() => {
    const observer = new ResizeObserver(([{ target }]) => {
      const tops = [...target.children].map((field) => (field as HTMLElement).offsetTop)
      setFitting(tops.filter((top) => top === tops[0]).length)
    })
    observer.observe(line.current!)
    return () => observer.disconnect()
  }, [fields.slice(0, FIELDS_MAX).join()])
  const rest = fields.slice(fitting).map((field) => field.join(' '))
  return (
    <div class="fields-line">
      <div class="fields" ref={line}>
        {fields.slice(0, FIELDS_MAX).map(([name, text]) => (
          <span key={name}>
            <i>{name}</i> {text}{' '}
          </span>
        ))}
      </div>
      {rest.length > 0 && <b title={visible(shortened(rest.join('\n'), 1000))}>+{rest.length}</b>}
    </div>
  )
}

type FieldsProps = { value: Value; timeTypes?: Value; without: string[] }

export function Fields({ value, timeTypes = null, without }: FieldsProps) {
  const json = jsonOf(value)
  const types = jsonOf(timeTypes)
  if (!isTree(json) || Array.isArray(json))
    return (
      <div class="fields">
        <span>{timeText(json, types) ?? shortened(textOf(value), 400)}</span>
      </div>
    )
  return (
    <Line
      fields={Object.entries(json)
        .filter(([name]) => !without.includes(name))
        .map(([name, field]) => [name, shortened(brief(field, member(types, name)), 100)])}
    />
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
