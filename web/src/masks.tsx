// Shows which fields of which topics are masked, and for whom.
// SPDX-License-Identifier: Apache-2.0
import { get } from './api'
import { Live, useLive } from './live'
import { Failed } from './parts'
import { Section, Table } from './table'
import { plural } from './words'

type Definition = {
  topic?: string
  prefix?: string
  rules?: string[]
  others?: string
  users?: string[]
}
/** The definition is null if the stored one is invalid. */
type Mask = { name: string; definition: Definition | null; problem: string | null }

const masks = new Live(async (): Promise<Mask[]> => JSON.parse(await get('api/v1/masks')).masks, 10000)

const METHODS: Record<string, (argument: string) => string> = {
  keep: () => 'is visible',
  null: () => 'is hidden',
  hash: () => 'is hashed',
  const: (text) => `is replaced by “${text}”`,
  last: (count) => `shows its last ${plural(Number(count), 'character')}`,
}

function Rule({ rule }: { rule: string }) {
  const [, field = rule, method = '', argument = ''] =
    /^((?:"(?:[^"\\]|\\.)*"|[^"=])*)=(\w+):?(.*)$/s.exec(rule) ?? []
  return (
    <div>
      <code>{field}</code> {METHODS[method]?.(argument)}
    </div>
  )
}

const Fields = ({ definition, problem }: Mask) => (
  <>
    {definition?.rules?.map((rule) => <Rule key={rule} rule={rule} />)}
    {definition?.others === 'null' && <div>all other fields and headers are hidden</div>}
    {problem && <strong>Problem: {problem}</strong>}
  </>
)

const topicsOf = ({ definition }: Mask) =>
  definition?.prefix ? `${definition.prefix}*` : definition?.topic

/** Renders nothing if there are no masks, or if the user may not list them. */
export function Masks() {
  const list = useLive(masks)
  const fault = masks.fault.value
  if (fault && fault.status !== 403) return <Failed fault={fault} retry={() => masks.now()} />
  if (!list?.length) return null
  return (
    <Section title={plural(list.length, 'mask')}>
      <Table
        items={list}
        class="tall"
        keyOf={({ name }) => name}
        columns={[
          ['Mask', 'only-wide', ({ name }) => name],
          ['Users', 'wraps', ({ definition }) => definition?.users?.join(', ') || 'none'],
          ['Topics', 'wraps', topicsOf],
          ['Fields', 'grow apart', Fields],
        ]}
      />
    </Section>
  )
}
