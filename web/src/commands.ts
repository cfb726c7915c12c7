// Builds shell commands that read or write a record, with all record contents safely quoted.
// SPDX-License-Identifier: Apache-2.0
import { kafkaAddress, natsAddress, ownSubject } from './about'
import type { Message, Stored } from './reader'
import { bytesOf, hasControls, isBytes, shell, textOf } from './words'
import { type Bytes, quoted } from './api'

/** Quotes an argument so that it cannot be mistaken for a flag. */
const argument = (text: string) => (text.startsWith('-') ? `-- ${shell(text)}` : shell(text))

export const headersOf = ({ headers }: Message): [string, string][] => {
  if (!headers) return []
  // The same name may occur twice, which JSON.parse would hide.
  const pairs = [...headers.matchAll(/("(?:[^"\\]|\\.)*"):(null|"(?:[^"\\]|\\.)*")/g)]
  return pairs.map(([, name, value]) => [JSON.parse(name), JSON.parse(value) ?? ''])
}

/** Decodes the bytes, or returns undefined if they are not UTF-8. */
export function strictText(bytes: Uint8Array) {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes)
  } catch {
    return undefined
  }
}

/** Returns a string if the stored bytes are the displayed string, and otherwise the bytes. */
export const editable = (raw: Bytes | null, shown: Message['value']): string | Bytes | null =>
  raw !== null && typeof shown === 'string' && strictText(bytesOf(raw)) === shown ? shown : raw

const hexText = (digits: string) =>
  strictText(Uint8Array.from(digits.match(/../g) ?? [], (pair) => parseInt(pair, 16)))

/** Returns the headers as strings, or undefined if "name: value" lines would alter their bytes. */
export function textHeaders({ rawHeaders }: Stored): [string, string][] | undefined {
  const pairs = rawHeaders.map((pair) => pair.map((hex) => (hex === null ? hex : hexText(hex))))
  const isLine = (text?: string | null) =>
    typeof text === 'string' && text === text.trim() && !/[\0\r\n]/.test(text)
  return pairs.every(([name, value]) => name && !name.includes(':') && [name, value].every(isLine))
    ? (pairs as [string, string][])
    : undefined
}

export const leatCommand = (topic: string, { partition, offset }: Message) =>
  `leat consume ${argument(topic)} -p ${partition} -o ${offset} -n 1`

export const kcatCommand = (topic: string, { partition, offset }: Message) =>
  `kcat -b ${shell(kafkaAddress())} -C -t ${shell(topic)} -p ${partition} -o ${offset} -c 1`

/** Returns undefined if NATS headers cannot carry the record's key or headers. */
export function natsCommand(topic: string, message: Stored) {
  const key = message.subject === null ? editable(message.rawKey, message.key) : null
  const others = textHeaders(message)
  if (!others || isBytes(key) || /[\0\r\n]/.test(key ?? '')) return undefined
  const subject = message.subject ?? ownSubject(topic)
  const headers = [...(key === null ? [] : [['Leat-Key', key]]), ...others]
    .map(([name, value]) => ` -H ${shell(`${name}:${value}`)}`)
    .join('')
  const command = `nats -s ${shell(natsAddress())} pub${headers} ${shell(subject)}`
  const value = editable(message.rawValue, message.value)
  return message.rawValue && (isBytes(value) || hasControls(textOf(value)))
    ? `echo ${message.rawValue.base64} | base64 -d | ${command} --force-stdin`
    : `${command} ${argument(textOf(value))}`
}

export function curlCommand(topic: string, { partition, offset }: Message) {
  const sql = `select * from ${quoted(topic)} where _partition = ${partition} and _offset = ${offset}`
  return `curl ${shell(new URL('api/v1/sql', location.href).href)} -d ${shell(JSON.stringify({ sql }))}`
}
