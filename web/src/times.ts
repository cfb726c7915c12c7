// Formats the integers that a record's schema declares as dates or timestamps.
// SPDX-License-Identifier: Apache-2.0

const DAY_MS = 86400000
const FRACTION_DIGITS: Partial<Record<string, number>> = { millis: 3, micros: 6, nanos: 9 }

/** Returns null if the time is outside the range of Date. */
const isoOf = (ms: number): string | null => new Date(ms).toJSON()

/**
 * Formats the value in ISO 8601. type is the corresponding entry of the column _time_types, which
 * holds the Avro logical type of each date or timestamp. Returns undefined for any other value.
 */
export function timeText(value: unknown, type: unknown): string | undefined {
  if (typeof type !== 'string' || !(typeof value === 'bigint' || Number.isInteger(value))) return
  if (type === 'date') return isoOf(Number(value) * DAY_MS)?.split('T')[0]
  const digits = FRACTION_DIGITS[type.slice(type.lastIndexOf('-') + 1)]
  if (!digits) return
  const whole = BigInt(value as number | bigint)
  const second = 10n ** BigInt(digits)
  const fraction = ((whole % second) + second) % second
  const iso = isoOf(Number((whole - fraction) / second) * 1000)
  if (!iso) return
  const zone = type.startsWith('local-') ? '' : 'Z'
  return `${iso.split('.')[0]}.${String(fraction).padStart(digits, '0')}${zone}`
}
