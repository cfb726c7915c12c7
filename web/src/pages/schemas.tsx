// The schemas of the registry: subjects, their versions and their definitions.
// SPDX-License-Identifier: Apache-2.0
import { useState } from 'preact/hooks'
import { Action, Choice, Form, Text } from '../confirm'
import { diff } from '../diff'
import { parse, stringify } from '../exact'
import { useLive, useOwnLive } from '../live'
import { copy, Empty, Failed, say, Select, Waiting } from '../parts'
import { compatibilityOf, register, type Schema, schemas, setCompatibility } from '../registry'
import { ask, go, link, place } from '../route'
import { plural } from '../words'
import { Window } from '../window'

const levels: Record<string, string> = {
  BACKWARD: 'A new version can read records of the previous version.',
  BACKWARD_TRANSITIVE: 'A new version can read records of all earlier versions.',
  FORWARD: 'The previous version can read records of a new version.',
  FORWARD_TRANSITIVE: 'All earlier versions can read records of a new version.',
  FULL: 'A new version and the previous one can read the records of each other.',
  FULL_TRANSITIVE: 'A new version and all earlier ones can read the records of each other.',
  NONE: 'New versions are not checked.',
}

const kinds: Record<string, string> = { AVRO: 'Avro', JSON: 'JSON Schema', PROTOBUF: 'Protobuf' }
const kindOf = ({ schemaType = 'AVRO' }: Schema) => kinds[schemaType] ?? schemaType
const examples: Record<string, string> = {
  AVRO: '{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}]}',
  JSON: '{"type": "object", "properties": {"id": {"type": "integer"}}}',
  PROTOBUF: 'syntax = "proto3";\nmessage Order { int64 id = 1; }',
}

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

/** A new version begins as a copy of old, and keeps its references. */
function Register({ old, onClose }: { old?: Schema; onClose: () => void }) {
  const [subject, setSubject] = useState(old?.subject ?? '')
  const [schemaType, setType] = useState(old?.schemaType ?? 'AVRO')
  const [schema, setSchema] = useState(old ? laidOut(old.schema) : '')
  const run = async () => {
    const id = await register(subject, { schemaType, schema, references: old?.references })
    await schemas.now()
    say(`Registered schema ${id} in ${subject}`)
    go(link(['schemas', subject]))
  }
  const title = old ? `New version of ${subject}` : 'New schema'
  return (
    <Form title={title} verb="Register" isWide run={run} onClose={onClose}>
      <div class="halves">
        {!old && (
          <Text
            label="Subject"
            value={subject}
            onInput={setSubject}
            hint="Serializers use TOPIC-value and TOPIC-key."
            isFirst
          />
        )}
        <Choice label="Type" value={schemaType} options={Object.entries(kinds)} onPick={setType} />
      </div>
      <label>
        Definition
        <textarea
          class="input full area mono"
          rows={12}
          required
          spellcheck={false}
          placeholder={examples[schemaType]}
          value={schema}
          onInput={(event) => setSchema(event.currentTarget.value)}
        />
      </label>
    </Form>
  )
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
          <p>The schema registry. Records that use one of its schemas are shown as JSON.</p>
        </div>
        <div class="act">
          <Action label="New schema…" class="btn main">
            {(close) => <Register onClose={close} />}
          </Action>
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
          <table class="table snug">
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

type LevelProps = { subject: string; old: string; onDone: () => void; onClose: () => void }
function Level({ subject, old, onDone, onClose }: LevelProps) {
  const [level, setLevel] = useState(old)
  const save = async () => {
    await setCompatibility(subject, level)
    say(`Changed the compatibility of ${subject}`)
    onDone()
  }
  return (
    <Form title={`Compatibility of ${subject}`} verb="Save" run={save} onClose={onClose}>
      <Choice label="Level" value={level} options={Object.keys(levels)} onPick={setLevel} />
      <p>{levels[level]} The level applies to versions that are registered from now on.</p>
    </Form>
  )
}

function Difference({ before, after }: { before: Schema; after: Schema }) {
  const changes = diff(laidOut(before.schema), laidOut(after.schema))
  const lines = (wanted: string) => plural(changes.filter(({ sign }) => sign === wanted).length, 'line')
  return (
    <>
      <p class="found" role="status">
        From version {before.version} to {after.version}: {lines('+')} added, {lines('-')} removed.
      </p>
      <pre class="raw diff">
        {changes.map(({ sign, line }) => {
          const Line = sign === '+' ? 'ins' : sign === '-' ? 'del' : 'span'
          return <Line>{`${sign} ${line}`}</Line>
        })}
      </pre>
    </>
  )
}

export function SchemaOf({ subject }: { subject: string }) {
  const list = useLive(schemas)
  const versions = bySubject(list ?? []).find(([schema]) => schema.subject === subject) ?? []
  const { version, against } = place.value.query
  const compatibility = useOwnLive(() => compatibilityOf(subject), [subject], 10000)
  const level = compatibility.value.value
  const schema = versions.find((item) => String(item.version) === version) ?? versions[0]
  const other = versions.find((item) => String(item.version) === against && item !== schema)
  const numbers = versions.map((item) => String(item.version))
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
              {level && ` Compatibility: ${level}. ${levels[level] ?? ''}`}
            </p>
          )}
        </div>
        {schema && (
          <div class="act">
            <Action label="New version…">
              {(close) => <Register old={schema} onClose={close} />}
            </Action>
            {level && (
              <Action label="Change compatibility…">
                {(close) => (
                  <Level
                    subject={subject}
                    old={level}
                    onDone={() => compatibility.now()}
                    onClose={close}
                  />
                )}
              </Action>
            )}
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
        <div class="query">
          <Select label="Version" name="version" value={String(schema.version)} options={numbers} />
          <Select
            label="Compare with"
            name="against"
            value={other ? against : ''}
            options={[['', 'none'], ...numbers.filter((one) => one !== String(schema.version))]}
          />
        </div>
      )}
      {other ? (
        <Difference before={other} after={schema} />
      ) : (
        schema && <pre class="raw">{laidOut(schema.schema)}</pre>
      )}
    </main>
  )
}
