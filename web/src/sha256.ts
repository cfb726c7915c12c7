// Incremental SHA-256, because the Web Crypto API can hash only a complete buffer.
// SPDX-License-Identifier: Apache-2.0

const isPrime = (number: number) => {
  for (let by = 2; by * by <= number; by++) if (number % by === 0) return false
  return true
}
const primes: number[] = []
for (let number = 2; primes.length < 64; number++) if (isPrime(number)) primes.push(number)
/** Returns the first 32 bits of the fractional part. */
const fraction = (number: number) => ((number - Math.floor(number)) * 2 ** 32) | 0
const K = Int32Array.from(primes, (prime) => fraction(Math.cbrt(prime)))

const BLOCK = 64

export class Sha256 {
  private readonly state = Int32Array.from(primes.slice(0, 8), (prime) =>
    fraction(Math.sqrt(prime)),
  )
  private readonly words = new Int32Array(64)
  private readonly rest = new Uint8Array(BLOCK)
  private restSize = 0
  private size = 0

  add(bytes: Uint8Array) {
    let at = 0
    this.size += bytes.length
    if (this.restSize > 0) {
      at = Math.min(BLOCK - this.restSize, bytes.length)
      this.rest.set(bytes.subarray(0, at), this.restSize)
      this.restSize += at
      if (this.restSize < BLOCK) return
      this.block(this.rest, 0)
    }
    for (; at + BLOCK <= bytes.length; at += BLOCK) this.block(bytes, at)
    this.rest.set(bytes.subarray(at))
    this.restSize = bytes.length - at
  }

  private block(bytes: Uint8Array, from: number) {
    const { words: w, state } = this
    for (let i = 0; i < 16; i++) {
      const at = from + 4 * i
      w[i] = (bytes[at] << 24) | (bytes[at + 1] << 16) | (bytes[at + 2] << 8) | bytes[at + 3]
    }
    for (let i = 16; i < 64; i++) {
      const x = w[i - 15]
      const y = w[i - 2]
      const s0 = ((x >>> 7) | (x << 25)) ^ ((x >>> 18) | (x << 14)) ^ (x >>> 3)
      const s1 = ((y >>> 17) | (y << 15)) ^ ((y >>> 19) | (y << 13)) ^ (y >>> 10)
      w[i] = (w[i - 16] + s0 + w[i - 7] + s1) | 0
    }
    let a = state[0]
    let b = state[1]
    let c = state[2]
    let d = state[3]
    let e = state[4]
    let f = state[5]
    let g = state[6]
    let h = state[7]
    for (let i = 0; i < 64; i++) {
      const s1 = ((e >>> 6) | (e << 26)) ^ ((e >>> 11) | (e << 21)) ^ ((e >>> 25) | (e << 7))
      const one = (h + s1 + ((e & f) ^ (~e & g)) + K[i] + w[i]) | 0
      const s0 = ((a >>> 2) | (a << 30)) ^ ((a >>> 13) | (a << 19)) ^ ((a >>> 22) | (a << 10))
      const two = (s0 + ((a & b) ^ (a & c) ^ (b & c))) | 0
      h = g
      g = f
      f = e
      e = (d + one) | 0
      d = c
      c = b
      b = a
      a = (one + two) | 0
    }
    state[0] += a
    state[1] += b
    state[2] += c
    state[3] += d
    state[4] += e
    state[5] += f
    state[6] += g
    state[7] += h
  }

  /** Finishes the hash and returns the digest. */
  digest(): Uint8Array {
    const bits = this.size * 8
    const room = BLOCK - this.restSize
    const end = new Uint8Array(room > 8 ? room : room + BLOCK)
    end[0] = 0x80
    const view = new DataView(end.buffer)
    view.setUint32(end.length - 8, Math.floor(bits / 2 ** 32))
    view.setUint32(end.length - 4, bits >>> 0)
    this.add(end)
    const out = new DataView(new ArrayBuffer(32))
    this.state.forEach((value, i) => out.setInt32(4 * i, value))
    return new Uint8Array(out.buffer)
  }
}
