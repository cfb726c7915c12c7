// Draws how records flow through topics, continuous queries and groups, with their rates.
// SPDX-License-Identifier: Apache-2.0

export type Stage = {
  /** Unique among all stages. */
  id: string
  kind: 'topic' | 'query' | 'group'
  name: string
  detail: string
  address: string
  /** The ids of the stages that this one reads from. */
  inputs: string[]
  isBad?: boolean
}
type Placed = Stage & { x: number; y: number }

const WIDTH = 164
const HEIGHT = 48
const GAP_X = 44
const GAP_Y = 16
const LETTERS_MAX = 20

/** Puts each stage one column after its last input, near the rows of its inputs. */
function layout(stages: Stage[]): Map<string, Placed> {
  const byId = new Map(stages.map((stage) => [stage.id, stage]))
  const placed = new Map<string, Placed>()
  const visited = new Set<string>()
  const free = new Map<number, number>()
  const put = (id: string) => {
    const stage = byId.get(id)
    if (!stage || visited.has(id)) return // Queries may form a cycle.
    visited.add(id)
    stage.inputs.forEach(put)
    const inputs = stage.inputs.flatMap((input) => placed.get(input) ?? [])
    const x = Math.max(0, ...inputs.map((input) => input.x + WIDTH + GAP_X))
    const y = Math.max(free.get(x) ?? 0, inputs[0]?.y ?? 0)
    free.set(x, y + HEIGHT + GAP_Y)
    placed.set(id, { ...stage, x, y })
  }
  for (const { id } of stages) put(id)
  return placed
}

function arrow(from: Placed, to: Placed) {
  const [x1, y1, x2, y2] = [from.x + WIDTH, from.y + HEIGHT / 2, to.x - 2, to.y + HEIGHT / 2]
  const bend = GAP_X / 2
  return `M${x1} ${y1}C${x1 + bend} ${y1} ${x2 - bend} ${y2} ${x2} ${y2}m-5 -4l5 4l-5 4`
}

export function Pipeline({ stages }: { stages: Stage[] }) {
  const placed = layout(stages)
  const all = [...placed.values()]
  const width = Math.max(0, ...all.map(({ x }) => x)) + WIDTH + 2
  const height = Math.max(0, ...all.map(({ y }) => y)) + HEIGHT + 2
  return (
    <div class="across">
      <svg class="pipeline" width={width} height={height} viewBox={`-1 -1 ${width} ${height}`}>
        {all.flatMap((to) =>
          to.inputs.map((id) => placed.has(id) && <path d={arrow(placed.get(id)!, to)} />),
        )}
        {all.map(({ id, kind, name, detail, address, isBad, x, y }) => (
          <a key={id} href={address}>
            <g class={`of-${kind} ${isBad ? 'stopped' : ''}`} transform={`translate(${x} ${y})`}>
              {name.length > LETTERS_MAX && <title>{name}</title>}
              <rect width={WIDTH} height={HEIGHT} rx={kind === 'query' ? 14 : 4} />
              <text x="12" y="20">
                {name.length > LETTERS_MAX ? `${name.slice(0, LETTERS_MAX - 1)}…` : name}
              </text>
              <text class="detail" x="12" y="37">
                {detail}
              </text>
            </g>
          </a>
        ))}
      </svg>
    </div>
  )
}
