// The schema registry's API, as far as the console uses it.
// SPDX-License-Identifier: Apache-2.0
import { type Bytes, Fault, get, send } from './api'
import { Live } from './live'
import { bytesOf } from './words'

export type Schema = {
  subject: string
  version: number
  id: number
  schemaType?: string
  schema: string
  references?: object[]
}
export const schemas = new Live(async () => JSON.parse(await get('schemas')) as Schema[], 10000)

const sendJson = async (method: string, path: string, body: object) =>
  (
    await send(path, {
      method,
      headers: { 'Content-Type': 'application/json' },
      body: JSON.stringify(body),
    })
  ).json()

export const compatibilityOf = async (subject: string): Promise<string> =>
  JSON.parse(await get(`config/${encodeURIComponent(subject)}?defaultToGlobal=true`))
    .compatibilityLevel

export const setCompatibility = (subject: string, compatibility: string) =>
  sendJson('PUT', `config/${encodeURIComponent(subject)}`, { compatibility })

type Definition = Pick<Schema, 'schemaType' | 'schema' | 'references'>
/** Returns the schema's id. A schema that the subject already has gets no new version. */
export const register = async (subject: string, definition: Definition): Promise<number> =>
  (await sendJson('POST', `subjects/${encodeURIComponent(subject)}/versions`, definition)).id

/** Returns the id that follows the magic byte of Confluent's wire format, if the bytes have one. */
export function schemaIdOf(raw: Bytes | null): number | undefined {
  const bytes = bytesOf(raw && { base64: raw.base64.slice(0, 8) })
  return bytes.length >= 5 && bytes[0] === 0 ? new DataView(bytes.buffer).getInt32(1) : undefined
}

/** Encodes JSON with a schema. message names a Protobuf message other than the first. */
export async function encodeWith(id: string, json: string, message = ''): Promise<Bytes> {
  const schema = schemas.value.value?.find((item) => String(item.id) === id)
  if (!schema) throw new Fault(`Schema ${id} is not in the registry. Choose another one.`, 404)
  const path =
    `subjects/${encodeURIComponent(schema.subject)}/versions/${schema.version}/encode` +
    (message && `?message=${encodeURIComponent(message)}`)
  const { records, error } = await sendJson('POST', path, { records: [json] })
  if (error) throw new Fault(`The JSON does not match the schema: ${error}`, 400)
  return { base64: records[0] }
}
