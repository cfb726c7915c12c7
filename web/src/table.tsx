// A table that is described by its columns, and other parts that many pages have.
// SPDX-License-Identifier: Apache-2.0
import type { ComponentChildren } from 'preact'
import type { Live } from './live'
import { Empty, Failed, Waiting } from './parts'
import { Window } from './window'

/** The heading, the CSS classes and the cell. A heading in parentheses is for screen readers. */
export type Column<T> = [title: string, classes: string, cell: (item: T) => ComponentChildren]

type TableProps<T> = {
  items: T[]
  columns: (Column<T> | false)[]
  /** With the class tall, cells may have several lines, and all rows are rendered. */
  class?: string
  keyOf?: (item: T) => string | number
}

export function Table<T>({ items, columns, class: more = '', keyOf }: TableProps<T>) {
  const shown = columns.filter((column) => column !== false)
  const row = (item: T, index: number) => (
    <tr key={keyOf?.(item) ?? index}>
      {shown.map(([title, classes, cell]) => (
        <td key={title} class={classes}>
          {cell(item)}
        </td>
      ))}
    </tr>
  )
  return (
    <table class={`table ${more}`}>
      <thead>
        <tr>
          {shown.map(([title, classes]) => (
            <th key={title} class={classes.replace('mono', '')}>
              {title.startsWith('(') ? <span class="sr">{title.slice(1, -1)}</span> : title}
            </th>
          ))}
        </tr>
      </thead>
      {more.includes('tall') ? (
        <tbody>{items.map(row)}</tbody>
      ) : (
        <Window items={items} height={32} columns={shown.length} row={row} />
      )}
    </table>
  )
}

type LoadedProps<T> = { live: Live<T[]>; empty: string; children: (items: T[]) => ComponentChildren }
/** Shows a polled list, or that it is loading, is empty or has failed. */
export function Loaded<T>({ live, empty, children }: LoadedProps<T>) {
  const items = live.value.value
  return (
    <>
      <Failed fault={live.fault.value} retry={() => live.now()} />
      {!items ? (
        !live.fault.value && <Waiting />
      ) : items.length === 0 ? (
        <Empty title={empty} />
      ) : (
        children(items)
      )}
    </>
  )
}

type PageHeadProps = {
  /** The names and addresses of the parent pages. */
  above?: [string, string][]
  title: string
  about?: ComponentChildren
  /** The page's actions. */
  children?: ComponentChildren
}
export const PageHead = ({ above = [], title, about, children }: PageHeadProps) => (
  <div class="head">
    <div>
      <div class="title">
        {above.map(([name, address]) => (
          <>
            <a href={address}>{name}</a>
            <span aria-hidden="true">/</span>
          </>
        ))}
        <h1>{title}</h1>
      </div>
      {about && <p>{about}</p>}
    </div>
    <div class="act">{children}</div>
  </div>
)

type SectionProps = { title: string; act?: ComponentChildren; children: ComponentChildren }
export const Section = ({ title, act, children }: SectionProps) => (
  <section class="sect" aria-label={title}>
    <header>
      <h2>{title}</h2>
      {act}
    </header>
    {children}
  </section>
)

/** Names with their values. */
export const Facts = ({ items }: { items: [string, ComponentChildren][] }) => (
  <dl class="facts">
    {items.map(([name, value]) => (
      <div key={name}>
        <dt>{name}</dt>
        <dd>{value}</dd>
      </div>
    ))}
  </dl>
)
