// Virtualized tables: only the visible rows are rendered.
// SPDX-License-Identifier: Apache-2.0
import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { compareNames } from './words'

const SPARE = 20

type WindowProps<T> = {
  items: T[]
  /** Height of every row, in pixels. */
  height: number
  columns: number
  row: (item: T, index: number) => ComponentChildren
}

/** A table body that works with any scrolling ancestor. */
export function Window<T>({ items, height, columns, row }: WindowProps<T>) {
  const body = useRef<HTMLTableSectionElement>(null)
  const [first, setFirst] = useState(0)
  const shown = Math.ceil(window.innerHeight / height) + 2 * SPARE
  useLayoutEffect(() => {
    const look = () => {
      const above = -(body.current?.getBoundingClientRect().top ?? 0) / height - SPARE
      // Move in steps of ten rows, so that most scroll events cause no rendering.
      setFirst(Math.max(0, Math.floor(above / 10) * 10))
    }
    document.addEventListener('scroll', look, { capture: true, passive: true })
    addEventListener('resize', look)
    return () => {
      document.removeEventListener('scroll', look, { capture: true })
      removeEventListener('resize', look)
    }
  }, [height])
  const from = Math.min(first, Math.max(0, items.length - shown))
  const below = items.length - from - shown
  const gap = (rows: number) =>
    rows > 0 && (
      <tr class="gap" aria-hidden="true">
        <td colSpan={columns} style={{ height: `${rows * height}px` }} />
      </tr>
    )
  return (
    <tbody ref={body}>
      {gap(from)}
      {items.slice(from, from + shown).map((item, index) => row(item, from + index))}
      {gap(below)}
    </tbody>
  )
}

export type Order = { by: string; down: boolean }
type HeadProps = {
  by: string
  order: Order
  onOrder: (order: Order) => void
  children: ComponentChildren
  class?: string
}

/** A sortable column header. The first click puts the largest numbers on top. */
export const Head = ({ by, order, onOrder, children, class: more }: HeadProps) => (
  <th
    class={more}
    aria-sort={order.by === by ? (order.down ? 'descending' : 'ascending') : undefined}
  >
    <button
      type="button"
      onClick={() => onOrder({ by, down: order.by === by ? !order.down : by !== 'name' })}
    >
      {children}
    </button>
  </th>
)

export function sorted<T>(
  items: T[],
  order: Order,
  value: (item: T, by: string) => string | number,
): T[] {
  const keys = new Map(items.map((item) => [item, value(item, order.by)]))
  const sign = order.down ? -1 : 1
  return [...items].sort((a, b) => {
    const x = keys.get(a)!
    const y = keys.get(b)!
    if (typeof x === 'string' && typeof y === 'string') return sign * compareNames(x, y)
    return x < y ? -sign : x > y ? sign : 0
  })
}
