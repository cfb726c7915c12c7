// A NATS message in a dialog: its subject, headers and payload.
// SPDX-License-Identifier: Apache-2.0
import type { ComponentChildren } from 'preact'
import type { Bytes } from './api'
import { strictText } from './commands'
import { isTree, jsonOf, Tree } from './json'
import { copy, Dialog } from './parts'
import { bytesOf, count, hex, isBytes, plural } from './words'

/** Returns the text that the Base64 encodes, or the bytes if they are not UTF-8. */
export const decoded = (base64 = ''): string | Bytes => strictText(bytesOf({ base64 })) ?? { base64 }

const SHOWN_MAX = 100000

type PayloadProps = {
  title: string
  facts: [string, string | undefined][]
  /** The header block and the payload, in Base64. */
  header?: string
  data?: string
  /** The payload's size, if data may be only its beginning. */
  size?: number
  /** Further actions. */
  children?: ComponentChildren
  onClose: () => void
}

export function Payload({ title, facts, header, data = '', size, children, onClose }: PayloadProps) {
  const value = decoded(data)
  const json = jsonOf(value)
  const kept = bytesOf({ base64: data }).length
  const text = isBytes(value) ? hex({ base64: data.slice(0, SHOWN_MAX) }) : value.slice(0, SHOWN_MAX)
  const headers = new TextDecoder()
    .decode(bytesOf({ base64: header ?? '' }))
    .split('\r\n')
    .slice(1)
    .filter(Boolean)
    .map((line) => line.split(/:\s*(.*)/s))
  return (
    <Dialog title={title} onClose={onClose} wide>
      <dl class="pairs spaced">
        {[...facts, ['size', plural(size ?? kept, 'byte')], ...headers].map(
          ([name, fact], index) =>
            fact !== undefined && (
              <div key={index}>
                <dt>{name}</dt>
                <dd>{fact}</dd>
              </div>
            ),
        )}
      </dl>
      <div class="scroll json" tabIndex={0} role="region" aria-label="Payload">
        {isTree(json) ? <Tree value={json} /> : <pre class="raw">{text}</pre>}
      </div>
      {size !== undefined && size > kept && (
        <p class="quiet">Only the first {count(kept)} bytes were received.</p>
      )}
      {!isTree(json) && (isBytes(value) ? data : value).length > SHOWN_MAX && (
        <p class="quiet">Only the beginning is shown. Copy has the whole payload.</p>
      )}
      <div class="act">
        {children}
        <button type="button" class="btn" onClick={() => copy(isBytes(value) ? data : value)}>
          {isBytes(value) ? 'Copy as Base64' : 'Copy'}
        </button>
        <button type="button" class="btn" onClick={onClose}>
          Close
        </button>
      </div>
    </Dialog>
  )
}
