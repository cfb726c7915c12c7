// Shows control characters in all pages as escapes, so that they cannot hide or reorder text.
// SPDX-License-Identifier: Apache-2.0
import { type ComponentChildren, options } from 'preact'

/** Controls other than tab and line ends, and the characters that override the direction of text. */
const HIDDEN = /[^\P{Cc}\t\n\r]|[\u202a-\u202e\u2066-\u2069]/gu

function escaped(letter: string) {
  const code = letter.charCodeAt(0).toString(16)
  return code.length > 2 ? `\\u${code}` : `\\x${code.padStart(2, '0')}`
}

export const visible = (text: string) => text.replace(HIDDEN, escaped)

const visibleIn = (children: ComponentChildren): ComponentChildren =>
  typeof children === 'string'
    ? visible(children)
    : Array.isArray(children)
      ? children.map(visibleIn)
      : children

/** Applies to the text of every element that is created afterwards. */
export function showControls() {
  const next = options.vnode
  options.vnode = (vnode) => {
    if (vnode.type && vnode.props.children) vnode.props.children = visibleIn(vnode.props.children)
    next?.(vnode)
  }
}
