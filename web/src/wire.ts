// Encodes and decodes the flexible versions of Kafka's messages, from a description of their fields.
// SPDX-License-Identifier: Apache-2.0

type Scalars = {
  bool: boolean
  int8: number
  int16: number
  int32: number
  /** Offsets, which stay far below 2^53. */
  int64: number
  uuid: Uint8Array
  string: string
  'string?': string | null
  bytes: Uint8Array
}
/** A scalar, an array of one shape, or a struct. A struct's name ends with ? if it may be null. */
export type Shape = keyof Scalars | readonly [Shape] | { readonly [field: string]: Shape }
export type Decoded<S> = S extends keyof Scalars
  ? Scalars[S]
  : S extends readonly [infer Item]
    ? Decoded<Item>[]
    : { -readonly [Field in keyof S]: Decoded<S[Field]> }

const SIZES = { bool: 1, int8: 1, int16: 2, int32: 4, int64: 8 }
const isList = (shape: Shape): shape is readonly [Shape] => Array.isArray(shape)

const varint = (value: number): number[] =>
  value < 128 ? [value] : [(value & 127) | 128, ...varint(value >>> 7)]

/** A missing string or array is written as null. */
export function encode(shape: Shape, value: unknown): number[] {
  if (typeof shape === 'string' && shape in SIZES) {
    const size = SIZES[shape as keyof typeof SIZES]
    const integer = BigInt(value as number | boolean)
    return Array.from({ length: size }, (_, at) =>
      Number((integer >> BigInt(8 * (size - 1 - at))) & 255n),
    )
  }
  if (value === null || value === undefined) return [0]
  if (typeof shape === 'string') {
    const bytes = typeof value === 'string' ? new TextEncoder().encode(value) : (value as Uint8Array)
    return [...varint(bytes.length + 1), ...bytes]
  }
  if (isList(shape)) {
    const items = value as unknown[]
    return [...varint(items.length + 1), ...items.flatMap((item) => encode(shape[0], item))]
  }
  const fields = value as Record<string, unknown>
  return [...Object.entries(shape).flatMap(([name, field]) => encode(field, fields[name])), 0]
}

export class Decoder {
  private at = 0
  constructor(private readonly bytes: Uint8Array) {}

  take(size: number) {
    if (size < 0 || this.at + size > this.bytes.length) throw new RangeError('Malformed message')
    return this.bytes.subarray(this.at, (this.at += size))
  }

  integer(size: number) {
    const unsigned = this.take(size).reduce((sum, byte) => (sum << 8n) | BigInt(byte), 0n)
    return Number(BigInt.asIntN(8 * size, unsigned))
  }

  text = (size: number) => new TextDecoder().decode(this.take(size))

  private varint(): number {
    const [byte] = this.take(1)
    return byte < 128 ? byte : (byte & 127) + 128 * this.varint()
  }

  /** A null array is returned as an empty one. */
  read(shape: Shape): unknown {
    if (shape === 'uuid') return this.take(16)
    if (shape === 'bool') return this.integer(1) !== 0
    if (typeof shape === 'string' && shape in SIZES)
      return this.integer(SIZES[shape as keyof typeof SIZES])
    if (typeof shape === 'string' || isList(shape)) {
      const size = this.varint() - 1
      if (isList(shape)) return Array.from({ length: size }, () => this.read(shape[0]))
      return size < 0 ? null : shape === 'bytes' ? this.take(size) : this.text(size)
    }
    const fields = Object.entries(shape).map(([name, field]) => [
      name,
      name.endsWith('?') && this.integer(1) < 0 ? null : this.read(field),
    ])
    for (let tagged = this.varint(); tagged > 0; tagged--) {
      this.varint()
      this.take(this.varint())
    }
    return Object.fromEntries(fields)
  }
}
