// Global keyboard shortcuts, and the dialog that lists all shortcuts.
// SPDX-License-Identifier: Apache-2.0
import { signal } from '@preact/signals'
import { isGoing } from './goto'
import { Dialog } from './parts'
import { go } from './route'

const isOpen = signal(false)
let isPrefixed = false

/** Returns true if the key is not a shortcut: it has a modifier, or an input or dialog has it. */
export const isWriting = (event: KeyboardEvent) =>
  event.ctrlKey ||
  event.metaKey ||
  event.altKey ||
  (event.target as Element).closest?.('input, textarea, select, dialog, .editor') !== null

const places: Record<string, string> = {
  o: '#/',
  t: '#/topics',
  s: '#/sql',
  g: '#/groups',
  c: '#/connections',
  p: '#/publish',
}

/** Moves the focus between the links of a table's rows. */
function step(by: number) {
  const links = [...document.querySelectorAll<HTMLElement>('main tbody tr > td:first-child a')]
  const at = links.indexOf(document.activeElement as HTMLElement)
  links[at < 0 ? 0 : Math.min(Math.max(at + by, 0), links.length - 1)]?.focus()
}

function press(event: KeyboardEvent) {
  if ((event.ctrlKey || event.metaKey) && event.key === 'k') {
    event.preventDefault()
    isGoing.value = true
    return
  }
  if (event.defaultPrevented || isWriting(event)) return
  const { key } = event
  const target = isPrefixed && places[key]
  isPrefixed = key === 'g' && !target
  if (target) go(target)
  else if (key === '/') isGoing.value = true
  else if (key === '?') isOpen.value = true
  else if (key === 'j') step(1)
  else if (key === 'k') step(-1)
  else return
  event.preventDefault()
}

export function listenToKeys() {
  addEventListener('keydown', press)
  return () => removeEventListener('keydown', press)
}

const list = [
  ['/ or Ctrl K', 'go to a topic, a group or a page'],
  ['g, then o t g s c p', 'Overview, Topics, Groups, SQL, Connections, Publish'],
  ['j, k, Enter, Esc', 'next row, previous row, open, close'],
  ['f', 'records: filter by this key'],
  ['Space', 'records: follow or pause'],
  ['y', 'copy the link'],
  ['r', 'records: resend the open record'],
  ['Ctrl Enter', 'run the query, publish'],
]

export const Keys = () =>
  isOpen.value ? (
    <Dialog title="Keyboard shortcuts" onClose={() => (isOpen.value = false)}>
      <dl class="pairs keys">
        {list.map(([key, words]) => (
          <>
            <dt>
              <kbd>{key}</kbd>
            </dt>
            <dd>{words}</dd>
          </>
        ))}
      </dl>
    </Dialog>
  ) : null
