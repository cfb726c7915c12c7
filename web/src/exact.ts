// Reads and writes JSON without rounding its integers.
// SPDX-License-Identifier: Apache-2.0

/** A random marker that protects large integers from the browser's JSON functions. */
const MARK = crypto.getRandomValues(new Uint32Array(4)).join('-')
const TOKENS = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g
const MARKED = new RegExp(`"${MARK}(-?\\d+)"`, 'g')

const isLarge = (token: string) => /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token))

/** As JSON.parse, but an integer that a number cannot hold becomes a bigint. */
export function parse(text: string) {
  const rounded = JSON.parse(text)
  if (!/\d{16}/.test(text)) return rounded
  const marked = text.replace(TOKENS, (token) => (isLarge(token) ? `"${MARK}${token}"` : token))
  return JSON.parse(marked, (_, value) =>
    typeof value === 'string' && value.startsWith(MARK) ? BigInt(value.slice(MARK.length)) : value,
  )
}

export const stringify = (json: unknown, indent?: number) =>
  JSON.stringify(
    json,
    (_, value) => (typeof value === 'bigint' ? `${MARK}${value}` : value),
    indent,
  ).replace(MARKED, '$1')
