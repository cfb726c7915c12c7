// The schemas of the registry: subjects, their versions and their definitions.
// SPDX-License-Identifier: Apache-2.0
import { get } from '../api'
import { parse, stringify } from '../exact'
import { Live, useLive } from '../live'
import { copy, Empty, Failed, Pick, Waiting } from '../parts'
import { ask, link, place } from '../route'
import { plural } from '../words'
import { Window } from '../window'

type Schema = { subject: string; version: number; id: number; schemaType?: string; schema: string }
const schemas = new Live(async () => JSON.parse(await get('schemas')) as Schema[], 10000)

const kindOf = ({ schemaType }: Schema) =>
  ({ AVRO: 'Avro', JSON: 'JSON Schema', PROTOBUF: 'Protobuf' })[schemaType ?? 'AVRO'] ?? schemaType

/** Pretty-prints Avro and JSON Schema, which are JSON; Protobuf is left unchanged. */
function laidOut(text: string) {
  try {
    return stringify(parse(text), 2)
  } catch {
    return text
  }
}

function bySubject(list: Schema[]) {
  const subjects = new Map<string, Schema[]>()
  for (const schema of list)
    subjects.set(schema.subject, [...(subjects.get(schema.subject) ?? []), schema])
  return [...subjects.values()].map((versions) => versions.sort((a, b) => b.version - a.version))
}

export function Schemas() {
  const list = useLive(schemas)
  const { q = '' } = place.value.query
  const all = bySubject(list ?? [])
  const shown = all.filter(([{ subject }]) => subject.toLowerCase().includes(q.toLowerCase()))
  return (
    <main class="page">
      <div class="head">
        <div>
          <h1>{list ? plural(all.length, 'schema') : 'Schemas'}</h1>
          <p>
            Schemas registered by Confluent serializers. Records that use one are shown as JSON.
          </p>
        </div>
      </div>
      <Failed fault={schemas.fault.value} retry={() => schemas.now()} />
      {!list ? (
        !schemas.fault.value && <Waiting />
      ) : all.length === 0 ? (
        <Empty title="No schema is registered">
          <p>Clients register schemas with schema.registry.url={location.origin}</p>
        </Empty>
      ) : (
        <>
          <div class="bar">
            <input
              class="input"
              type="search"
              placeholder="Subject"
              aria-label="Find a schema"
              spellcheck={false}
              value={q}
              onInput={(event) => ask({ q: event.currentTarget.value })}
            />
          </div>
          <table class="table">
            <thead>
              <tr>
                <th class="grow">Subject</th>
                <th>Type</th>
                <th class="num">Versions</th>
                <th class="num only-wide">Newest id</th>
              </tr>
            </thead>
            <Window
              items={shown}
              height={32}
              columns={4}
              row={(versions) => (
                <tr key={versions[0].subject}>
                  <td class="grow">
                    <a href={link(['schemas', versions[0].subject])}>{versions[0].subject}</a>
                  </td>
                  <td>{kindOf(versions[0])}</td>
                  <td class="num">{versions.length}</td>
                  <td class="num only-wide">{versions[0].id}</td>
                </tr>
              )}
            />
          </table>
        </>
      )}
    </main>
  )
}

export function SchemaOf({ subject }: { subject: string }) {
  const list = useLive(schemas)
  const versions = bySubject(list ?? []).find(([schema]) => schema.subject === subject) ?? []
  const { version } = place.value.query
  const schema = versions.find((item) => String(item.version) === version) ?? versions[0]
  return (
    <main class="page">
      <div class="head">
        <div>
          <div class="title">
            <a href="#/schemas">Schemas</a>
            <span aria-hidden="true">/</span>
            <h1>{subject}</h1>
          </div>
          {schema && (
            <p>
              {kindOf(schema)}, version {schema.version}, id {schema.id}.
            </p>
          )}
        </div>
        {schema && (
          <div class="act">
            <button
              type="button"
              class="btn"
              onClick={() => copy(schema.schema, 'Copied the schema')}
            >
              Copy
            </button>
          </div>
        )}
      </div>
      <Failed fault={schemas.fault.value} retry={() => schemas.now()} />
      {list && !schema && (
        <Empty title={`Schema ${subject} does not exist`}>
          <a class="btn" href="#/schemas">
            All schemas
          </a>
        </Empty>
      )}
      {versions.length > 1 && (
        <Pick
          label="Version"
          value={String(schema.version)}
          onPick={(next) => ask({ version: next })}
          options={versions
            .slice(0, 12)
            .map((item) => [String(item.version), `Version ${item.version}`])}
        />
      )}
      {schema && <pre class="raw schema-text">{laidOut(schema.schema)}</pre>}
    </main>
  )
}
