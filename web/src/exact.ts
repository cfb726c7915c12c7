// Reads and writes JSON without rounding its integers and decimals.
// SPDX-License-Identifier: Apache-2.0

/** A random marker that protects large integers from the browser's JSON functions. */
const MARK = crypto.getRandomValues(new Uint32Array(4)).join('-')
const TOKENS = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g
const MARKED = new RegExp(`"${MARK}(-?[\\d.]+)"`, 'g')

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

/** The value of a DECIMAL column, with all its digits. */
export class Decimal {
  constructor(readonly digits: string) {}
  toString = () => this.digits
}

/** As parse(), for an object in which the named members are decimals. */
export function parseRow(text: string, decimals: string[]) {
  const row = parse(text)
  if (decimals.length === 0) return row
  const digits = JSON.parse(
    text.replace(TOKENS, (token) => (token.startsWith('"') ? token : `"${token}"`)),
  )
  for (const name of decimals)
    if (typeof row[name] === 'number' || typeof row[name] === 'bigint')
      row[name] = new Decimal(digits[name])
  return row
}

export const stringify = (json: unknown, indent?: number) =>
  JSON.stringify(
    json,
    (_, value) =>
      typeof value === 'bigint' || value instanceof Decimal ? `${MARK}${value}` : value,
    indent,
  ).replace(MARKED, '$1')
