// The NATS object store format: files stored as consecutive chunks, plus a metadata message.
// SPDX-License-Identifier: Apache-2.0
import { sha256 } from '@noble/hashes/sha2.js'
import { change, Fault, query, quoted, type Row, rows } from './api'
import { jsonOf } from './json'
import { bytesOf } from './words'

/** The stream name prefix of object stores, as in all NATS clients. */
export const OBJECTS = 'OBJ_'
/** Bytes of a file per request; the server splits them into chunks. */
const PART = 4 << 20
const STEP = 512 << 10

export type About = {
  name: string
  nuid: string
  size: number
  chunks: number
  digest?: string
  deleted?: boolean
  options?: { link?: { bucket: string; name?: string } }
}
export type Stored = About & { at: number }

/** An incremental hash, because the Web Crypto API can hash only a complete buffer. */
type Sha256 = ReturnType<typeof sha256.create>

/** URL-safe Base64. */
const base64 = (bytes: Uint8Array) =>
  btoa(String.fromCharCode(...bytes)).replaceAll('+', '-').replaceAll('/', '_')
const digestOf = (hash: Sha256) => `SHA-256=${base64(hash.digest())}`

/** Returns the latest metadata of each object. */
export async function objectsOf(bucket: string, signal: AbortSignal): Promise<Stored[]> {
  const list = await rows<Row>(
    `select _key, max(_offset), _timestamp, _value from ${quoted(OBJECTS + bucket)} ` +
      'where substr(_key, 1, :size) = :start group by _key',
    { start: `$O.${bucket}.M.`, size: bucket.length + 6 },
    signal,
  )
  return list
    .map((row) => ({ ...(jsonOf(row._value) as About), at: row._timestamp as number }))
    .filter(({ name, deleted }) => name !== undefined && !deleted)
    .sort((a, b) => (a.name < b.name ? -1 : 1))
}

export async function download(bucket: string, object: Stored): Promise<Blob> {
  const { name, nuid, size, digest } = object
  const parts: BlobPart[] = []
  const hash = sha256.create()
  await query({
    sql: `select _value from ${quoted(OBJECTS + bucket)} where _key = :key order by _offset`,
    params: { key: `$O.${bucket}.C.${nuid}` },
    onRows: (some) => {
      for (const { _value } of some) {
        const bytes = bytesOf(_value)
        hash.update(bytes)
        parts.push(new Blob([bytes as BlobPart]))
      }
    },
  })
  const content = new Blob(parts)
  if (content.size !== size || (digest && digest !== digestOf(hash)))
    throw new Fault(`${name} is incomplete: it may have been replaced during the download.`)
  return content
}

/** Hashes in steps, so that the page stays responsive. */
async function hashAll(hash: Sha256, bytes: Uint8Array) {
  for (let at = 0; at < bytes.length; at += STEP) {
    hash.update(bytes.subarray(at, at + STEP))
    await new Promise((done) => setTimeout(done))
  }
}

const send = (bucket: string, names: { [name: string]: string }, body: BodyInit) =>
  change<{ pieces: number }>('api/v1/objects', { bucket, ...names }, body)

const describe = (bucket: string, about: About) =>
  send(
    bucket,
    { about: base64(new TextEncoder().encode(about.name)) },
    JSON.stringify({ ...about, bucket, mtime: '0001-01-01T00:00:00Z' }),
  )

type Upload = {
  bucket: string
  name: string
  file: Blob
  /** The object that the upload replaces. */
  before?: Stored
  onProgress: (done: number) => void
  signal: AbortSignal
}
/** Uploads a file in parts, because it may not fit in memory. */
export async function upload({ bucket, name, file, before, onProgress, signal }: Upload) {
  const nuid = Array.from(crypto.getRandomValues(new Uint32Array(4)), (part) =>
    part.toString(36),
  ).join('')
  const hash = sha256.create()
  let chunks = 0
  try {
    for (let at = 0; at < file.size; at += PART) {
      const part = new Uint8Array(await file.slice(at, at + PART).arrayBuffer())
      signal.throwIfAborted()
      const sent = send(bucket, { part: nuid }, part as BodyInit)
      await hashAll(hash, part)
      chunks += (await sent).pieces
      onProgress(at + part.length)
    }
    await describe(bucket, { name, nuid, size: file.size, chunks, digest: digestOf(hash) })
  } catch (error) {
    await send(bucket, { purge: nuid }, '').catch(() => {})
    throw signal.aborted ? new Fault('The upload was cancelled.') : error
  }
  if (before) await send(bucket, { purge: before.nuid }, '')
}

export async function remove(bucket: string, { name, nuid }: Stored) {
  await describe(bucket, { name, nuid, size: 0, chunks: 0, deleted: true })
  await send(bucket, { purge: nuid }, '')
}
