// The newest value of each key: the current state of a compacted topic or a NATS bucket.
// SPDX-License-Identifier: Apache-2.0
import { useEffect, useState } from 'preact/hooks'
import { Fault, type Row, quoted, rows } from '../api'
import { Fields } from '../json'
import { topics, useLive } from '../live'
import { Empty, Failed, Waiting } from '../parts'
import { ask, link, place } from '../route'
import { count, keyFilter, keyText, moment, plural } from '../words'
import { Window } from '../window'

const SHOWN_MAX = 10000
/** Topics with more records are read only on request. */
const UNASKED_MAX = 1e6

/** SQLite takes the other columns from the row with the greatest offset. */
const newest = (topic: string) =>
  `select _key, _partition, max(_offset) as _offset, _timestamp, substr(_value, 1, 2000) as _value ` +
  `from ${quoted(topic)} where _key is not null group by _key order by _key limit ${SHOWN_MAX}`

export function KeysOf({ topic }: { topic: string }) {
  const found = useLive(topics)?.find(({ name }) => name === topic)
  const records = found && (found.records ?? 0)
  const [isWanted, setWanted] = useState(false)
  const [list, setList] = useState<Row[] | null>(null)
  const [fault, setFault] = useState<Fault | null>(null)
  const { q = '' } = place.value.query
  const reads = isWanted || (records !== undefined && records <= UNASKED_MAX)
  useEffect(() => {
    if (!reads) return
    const stop = new AbortController()
    rows<Row>(newest(topic), undefined, stop.signal).then(
      setList,
      (error) => !stop.signal.aborted && setFault(error),
    )
    return () => stop.abort()
  }, [topic, reads])
  if (records !== undefined && !reads)
    return (
      <Empty title={`Listing the keys requires reading ${plural(records, 'record')}`}>
        <button type="button" class="btn" onClick={() => setWanted(true)}>
          Load keys
        </button>
      </Empty>
    )
  const there = list?.filter(({ _value }) => _value !== null) ?? []
  const shown = there.filter(({ _key }) => keyText(_key).toLowerCase().includes(q.toLowerCase()))
  if (fault || !list) return fault ? <Failed fault={fault} /> : <Waiting />
  if (there.length === 0) return <Empty title="No records with both a key and a value" />
  return (
    <>
      <div class="bar">
        <input
          class="input"
          type="search"
          placeholder="Key"
          aria-label="Find a key"
          spellcheck={false}
          value={q}
          onInput={(event) => ask({ q: event.currentTarget.value })}
        />
        <span class="quiet">
          {list.length === SHOWN_MAX
            ? `The first ${count(SHOWN_MAX)} keys`
            : plural(there.length, 'key')}
        </span>
      </div>
      <table class="table">
        <thead>
          <tr>
            <th>Key</th>
            <th class="grow">Value</th>
            <th class="only-wide">Written</th>
          </tr>
        </thead>
        <Window
          items={shown}
          height={32}
          columns={3}
          row={(row) => {
            const { _key: key, _partition: partition, _offset: offset } = row
            return (
              <tr key={`${partition}/${offset}`}>
                <td class="key">
                  <a
                    href={link(['topics', topic], {
                      ...keyFilter(key),
                      record: `${partition}/${offset}`,
                    })}
                  >
                    {keyText(key)}
                  </a>
                </td>
                <td class="grow mono">
                  <Fields value={row._value} without={[]} />
                </td>
                <td class="only-wide">{moment(row._timestamp as number)}</td>
              </tr>
            )
          }}
        />
      </table>
    </>
  )
}
