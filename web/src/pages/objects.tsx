// One object store: lists, uploads and downloads objects, verifying their size and digest.
// SPDX-License-Identifier: Apache-2.0
import { useEffect, useRef, useState } from 'preact/hooks'
import { about } from '../about'
import type { Fault } from '../api'
import { Confirm, Form, Text } from '../confirm'
import { download, OBJECTS, objectsOf, remove, type Stored, upload } from '../object'
import { Bare, Empty, Failed, save, say, Waiting } from '../parts'
import { link } from '../route'
import { topics, useLive } from '../live'
import { known, moment, plural, size } from '../words'

/** Stores with more bytes are read only on request. */
const UNASKED_MAX = 1e9

type UploadProps = {
  bucket: string
  list: Stored[]
  onDone: () => Promise<void>
  onClose: () => void
}
function Upload({ bucket, list, onDone, onClose }: UploadProps) {
  const [file, setFile] = useState<File | null>(null)
  const [name, setName] = useState('')
  const [done, setDone] = useState<number | null>(null)
  const stop = useRef(new AbortController())
  const before = list.find((item) => item.name === name)
  const run = async () => {
    stop.current = new AbortController()
    setDone(0)
    try {
      await upload({
        bucket,
        name,
        file: file!,
        before,
        onProgress: setDone,
        signal: stop.current.signal,
      })
    } finally {
      setDone(null)
    }
    await onDone()
    say(`Uploaded ${name}`)
  }
  return (
    <Form
      title={`Upload to ${bucket}`}
      verb={before ? 'Replace' : 'Upload'}
      isBad={!!before}
      isReady={!!file && !!name}
      run={run}
      onClose={() => {
        stop.current.abort()
        onClose()
      }}
    >
      <label>
        File
        <input
          class="input full file"
          type="file"
          required
          onChange={(event) => {
            const chosen = event.currentTarget.files?.[0] ?? null
            setFile(chosen)
            if (chosen) setName(chosen.name)
          }}
        />
      </label>
      <Text label="Name" value={name} onInput={setName} />
      {before && (
        <p>
          {name} already exists ({size(before.size)}). Replacing it cannot be undone.
        </p>
      )}
      {done !== null && file && (
        <label>
          {size(done)} of {size(file.size)}
          <progress max={Math.max(file.size, 1)} value={done} />
        </label>
      )}
    </Form>
  )
}

export function Objects({ store }: { store: string }) {
  const topic = useLive(topics)?.find(({ name }) => name === OBJECTS + store)
  const [isWanted, setWanted] = useState(false)
  const [list, setList] = useState<Stored[] | null>(null)
  const [fault, setFault] = useState<Fault | null>(null)
  const [version, setVersion] = useState(0)
  const [isUploading, setUploading] = useState(false)
  const [leaving, setLeaving] = useState<Stored | null>(null)
  const reads = isWanted || (topic !== undefined && (topic.size ?? 0) <= UNASKED_MAX)
  const mayChange = !about.value.read_only
  const renew = () => setVersion((old) => old + 1)
  /** A dialog awaits this before it closes, because the old list names parts that it purged. */
  const reload = useRef(() => Promise.resolve())
  useEffect(() => {
    if (!reads) return
    const stop = new AbortController()
    reload.current = () => {
      setFault(null)
      return objectsOf(store, stop.signal).then(setList, (error) => {
        if (!stop.signal.aborted) setFault(error)
      })
    }
    void reload.current()
    return () => stop.abort()
  }, [store, reads, version])
  const take = async (item: Stored) => {
    setFault(null)
    try {
      save(item.name.split('/').at(-1)!, 'application/octet-stream', await download(store, item))
      say(`Downloaded ${item.name}`)
    } catch (error) {
      setFault(error as Fault)
    }
  }
  return (
    <main class="page">
      <div class="head">
        <div>
          <div class="title">
            <a href="#/buckets">Buckets</a>
            <span aria-hidden="true">/</span>
            <h1>{store}</h1>
          </div>
          <p>
            {list && `${plural(list.length, 'object')}. `}
            The topic <a href={link(['topics', OBJECTS + store])}>{OBJECTS + store}</a> stores
            their chunks.
          </p>
        </div>
        {mayChange && list && (
          <button type="button" class="btn main" onClick={() => setUploading(true)}>
            Upload…
          </button>
        )}
      </div>
      <Failed fault={fault} retry={renew} />
      {topic && !reads ? (
        <Empty title={`Listing the objects requires reading ${known(topic.size, size)}`}>
          <button type="button" class="btn" onClick={() => setWanted(true)}>
            Load objects
          </button>
        </Empty>
      ) : !list ? (
        !fault && <Waiting />
      ) : list.length === 0 ? (
        <Empty title="The store is empty" />
      ) : (
        <table class="table">
          <thead>
            <tr>
              <th class="grow">Object</th>
              <th class="num">Size</th>
              <th class="only-large">Digest</th>
              <th class="only-wide">Written</th>
              <th>
                <span class="sr">Actions</span>
              </th>
            </tr>
          </thead>
          <tbody>
            {list.map((item) => (
              <tr key={item.name}>
                <td class="grow">{item.name}</td>
                <td class="num">{item.options?.link ? 'link' : size(item.size)}</td>
                <td class="only-large">
                  <code title={item.digest}>{item.digest?.slice(0, 24)}</code>
                </td>
                <td class="only-wide">{moment(item.at)}</td>
                <td class="acts">
                  {!item.options?.link && (
                    <Bare
                      icon="download"
                      label={`Download ${item.name}`}
                      onClick={() => take(item)}
                    />
                  )}
                  {mayChange && (
                    <Bare
                      icon="close"
                      label={`Delete ${item.name}…`}
                      onClick={() => setLeaving(item)}
                    />
                  )}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {isUploading && (
        <Upload
          bucket={store}
          list={list ?? []}
          onDone={() => reload.current()}
          onClose={() => setUploading(false)}
        />
      )}
      {leaving && (
        <Confirm
          title={`Delete ${leaving.name}?`}
          verb="Delete"
          isBad
          onClose={() => setLeaving(null)}
          run={async () => {
            await remove(store, leaving)
            await reload.current()
            say(`Deleted ${leaving.name}`)
          }}
        >
          This permanently deletes {size(leaving.size)}.
        </Confirm>
      )}
    </main>
  )
}
