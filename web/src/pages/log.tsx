// The newest warnings and errors of the server's log.
// SPDX-License-Identifier: Apache-2.0
import { about, emptyTitle, nodeName, onThisNode } from '../about'
import { rows } from '../api'
import { Live, useLive } from '../live'
import { Empty, Failed, Waiting } from '../parts'
import { moment, plural } from '../words'
import { Window } from '../window'

type Line = { time: number; level: string; room: string; text: string }
const lines = new Live(() =>
  rows<Line>('select time, level, room, text from sys.errors order by time desc'),
)

/** The server's log calls a node by its broker id. */
const withNames = (text: string) =>
  text.replace(/\bbroker (\d+)\b/g, (all, id) =>
    nodeName(Number(id)) === id || !about.value.member ? all : `${all} (${nodeName(Number(id))})`,
  )

export function Log() {
  const list = useLive(lines)
  return (
    <main class="page">
      <div class="head">
        <div>
          <h1>Log{onThisNode()}</h1>
          <p>
            {list?.length
              ? `The newest ${plural(list.length, 'warning or error', 'warnings and errors')}.`
              : 'Warnings and errors.'}
          </p>
        </div>
      </div>
      <Failed fault={lines.fault.value} retry={() => lines.now()} />
      {!list ? (
        !lines.fault.value && <Waiting />
      ) : list.length === 0 ? (
        <Empty title={emptyTitle('No warnings or errors since the server started')} />
      ) : (
        <table class="table">
          <thead>
            <tr>
              <th>Time</th>
              <th>Level</th>
              <th class="only-wide">Component</th>
              <th class="grow">Message</th>
            </tr>
          </thead>
          <Window
            items={list}
            height={32}
            columns={4}
            row={({ time, level, room, text }, index) => (
              <tr key={index}>
                <td>{moment(time)}</td>
                <td class={/^err/i.test(level) ? 'bad' : 'warn'}>{level.toLowerCase()}</td>
                <td class="only-wide">{room}</td>
                <td class="grow" title={withNames(text)}>
                  {withNames(text)}
                </td>
              </tr>
            )}
          />
        </table>
      )}
    </main>
  )
}
