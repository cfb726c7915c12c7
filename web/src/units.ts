// Converts durations and sizes between integers and text such as "7 days" or "1 GiB", exactly.
// SPDX-License-Identifier: Apache-2.0
import { Fault } from './api'
import { number } from './words'

export type Measure = 'ms' | 'ns' | 'bytes' | 'count'
/** The size of a unit, its name in the singular, and its abbreviations. */
type Unit = [bigint, string, ...string[]]

export const INT64_MAX = 2n ** 63n - 1n

const times: Unit[] = [
  [86400000n, 'day', 'd'],
  [3600000n, 'hour', 'h'],
  [60000n, 'minute', 'min', 'm'],
  [1000n, 'second', 's', 'sec'],
  [1n, 'ms'],
]
const units: Record<Measure, Unit[]> = {
  ms: times,
  ns: [...times.map(([ms, ...names]): Unit => [ms * 1000000n, ...names]), [1n, 'ns']],
  bytes: [
    [2n ** 40n, 'TiB'],
    [10n ** 12n, 'TB'],
    [2n ** 30n, 'GiB'],
    [10n ** 9n, 'GB'],
    [2n ** 20n, 'MiB'],
    [10n ** 6n, 'MB'],
    [1024n, 'KiB'],
    [1000n, 'kB'],
    [1n, 'byte', 'B'],
  ],
  count: [[1n, '']],
}
export const examples: Record<Measure, string> = {
  ms: '30 seconds, 12 hours or 7 days',
  ns: '30 seconds, 12 hours or 7 days',
  bytes: '500 MB or 2 GiB',
  count: '10,000',
}

/** Uses the largest unit that loses nothing. unlimited is the value that stands for no limit. */
export function quantityText(value: bigint, measure: Measure, unlimited?: bigint): string {
  if (value === unlimited) return 'unlimited'
  const all = units[measure]
  const [size, name] = all.find(([size]) => value > 0n && value % size === 0n) ?? all.at(-1)!
  const isPlural = value !== size && /^[a-z]{3,}$/.test(name)
  return `${number(value / size)} ${name}${isPlural ? 's' : ''}`.trim()
}

/** A duration other than 0 needs a unit. Throws a Fault that shows the accepted forms. */
export function parseQuantity(text: string, measure: Measure, unlimited?: bigint): bigint {
  const typed = text.trim().toLowerCase()
  if (unlimited !== undefined && (typed === 'unlimited' || typed === '-1')) return unlimited
  const [, whole, fraction = '', word] =
    /^(\d+|\d{1,3}(?:,\d{3})+)(?:\.(\d+))?\s*([a-z]*)$/.exec(typed) ?? []
  const isBare = word === '' && (measure === 'bytes' || typed === '0')
  const size = isBare
    ? 1n
    : units[measure].find(
        ([, name, ...short]) =>
          [name, ...short].some((one) => one.toLowerCase() === word) ||
          (name.length > 2 && `${name}s` === word),
      )?.[0]
  const scale = 10n ** BigInt(fraction.length)
  const scaled = size && BigInt(whole.replaceAll(',', '') + fraction) * size
  if (scaled === undefined || scaled % scale !== 0n || scaled / scale > INT64_MAX)
    throw new Fault(
      `"${text}" is not a valid value. Enter one such as ${examples[measure]}` +
        `${unlimited === undefined ? '' : ', or unlimited'}.`,
      400,
    )
  return scaled / scale
}
