// Shows and edits the configuration of a stream or a consumer, from a list of its fields.
// SPDX-License-Identifier: Apache-2.0
import { useState } from 'preact/hooks'
import { Choice, Form, Text } from './confirm'
import { stringify } from './exact'
import type { Config } from './jetstream'
import { Facts } from './table'
import { examples, parseQuantity, quantityText } from './units'

export type Field = {
  name: string
  label: string
  /** An array lists the allowed values; the first is the default. */
  kind: 'text' | 'list' | 'ns' | 'bytes' | 'count' | string[]
  /** The value of a quantity that stands for no limit. */
  unlimited?: bigint
  /** Returns the text that the field has in a new stream or consumer. */
  usual?: () => string
  /** The field cannot be changed after the creation. */
  isFixed?: boolean
  /** Describes what a lower limit deletes. */
  loss?: (limit: string) => string
}

function textOf({ name, kind, unlimited }: Field, config: Partial<Config>): string {
  const value = config[name]
  if (Array.isArray(kind)) return String(value ?? kind[0])
  if (value === undefined || value === null) return ''
  if (kind === 'text') return String(value)
  if (kind === 'list') return (value as string[]).join(' ')
  return quantityText(BigInt(value as number), kind, unlimited)
}

function valueOf({ kind, unlimited }: Field, text: string): unknown {
  if (text.trim() === '') return undefined
  if (Array.isArray(kind) || kind === 'text') return text.trim()
  return kind === 'list' ? text.trim().split(/,?\s+/) : parseQuantity(text, kind, unlimited)
}

function lowers(field: Field, old: Config, text: string): boolean {
  try {
    const limit = valueOf(field, text) as bigint
    const before = BigInt((old[field.name] as number) ?? 0)
    return limit > 0n && (before <= 0n || limit < before)
  } catch {
    return false // Saving reports the error.
  }
}

type FormProps = {
  /** "stream" or "consumer". */
  what: string
  fields: Field[]
  /** Absent for a new stream or consumer. Fields that the form lacks keep their values. */
  old?: Config
  save: (config: Config) => Promise<void>
  onClose: () => void
}

export function ConfigForm({ what, fields, old, save, onClose }: FormProps) {
  const [name, setName] = useState('')
  const [typed, setTyped] = useState<Record<string, string>>({})
  const editable = fields.filter(({ isFixed }) => !old || !isFixed)
  const current = (field: Field) =>
    typed[field.name] ?? (old ? textOf(field, old) : (field.usual?.() ?? textOf(field, {})))
  const changed = editable.filter((field) => !old || current(field) !== textOf(field, old))
  const losses = changed.filter((field) => old && field.loss && lowers(field, old, current(field)))
  const run = () =>
    save({
      name,
      ...old,
      ...Object.fromEntries(changed.map((field) => [field.name, valueOf(field, current(field))])),
    })
  const input = (field: Field) => {
    const { kind, label } = field
    const set = (text: string) => setTyped((all) => ({ ...all, [field.name]: text }))
    if (Array.isArray(kind))
      return <Choice label={label} value={current(field)} options={kind} onPick={set} />
    const placeholder =
      kind === 'text' ? '' : kind === 'list' ? 'orders.* returns.>' : examples[kind]
    return (
      <Text label={label} value={current(field)} onInput={set} placeholder={placeholder} isOptional />
    )
  }
  return (
    <Form
      title={old ? `Edit ${what} ${old.name}` : `New ${what}`}
      verb={old ? 'Save' : 'Create'}
      isBad={losses.length > 0}
      isReady={changed.length > 0}
      isWide
      run={run}
      onClose={onClose}
    >
      <div class="halves">
        {!old && <Text label="Name" value={name} onInput={setName} pattern="[^\s.*>]+" isFirst />}
        {editable.map(input)}
      </div>
      {!old && <p class="quiet">Empty fields get their defaults.</p>}
      {old &&
        changed.map((field) => (
          <p key={field.name}>
            {field.label}: <del>{textOf(field, old) || 'empty'}</del> →{' '}
            <strong>{current(field) || 'default'}</strong>
          </p>
        ))}
      {losses.map((field) => (
        <p key={field.name} class="warn">
          {field.loss!(current(field))} This cannot be undone.
        </p>
      ))}
    </Form>
  )
}

export const Configuration = ({ fields, config }: { fields: Field[]; config: Config }) => (
  <>
    <Facts items={fields.map((field) => [field.label, textOf(field, config) || '–'])} />
    <details class="more">
      <summary>Complete configuration as JSON</summary>
      <pre class="raw">{stringify(config, 2)}</pre>
    </details>
  </>
)
