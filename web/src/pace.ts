// The rate of a counter that advances in rare steps, such as the committed offsets of a group.
// SPDX-License-Identifier: Apache-2.0

const WINDOW_MS = 60_000
/** Without two steps in this time, the counter is taken to be slow rather than unmeasured. */
const PATIENCE_MS = 30_000

type Sample = { at: number; total: number }

/** Measures from step to step, because two samples that are closer than the steps show either
    nothing or a whole step. */
export class Pace {
  private first: Sample | null = null
  private last: Sample | null = null
  private steps: Sample[] = []

  add(at: number, total: number) {
    const sample = { at, total }
    if (!this.last || total < this.last.total || at - this.last.at > WINDOW_MS) {
      this.first = sample
      this.steps = []
    } else if (total > this.last.total) this.steps.push(sample)
    this.last = sample
    while (this.steps.length > 2 && at - this.steps[0].at > WINDOW_MS) this.steps.shift()
  }

  /** Per second; null until it is known. */
  get rate(): number | null {
    const { first, last, steps } = this
    if (!first || !last) return null
    const between = (from: Sample, to: Sample) =>
      (1000 * (to.total - from.total)) / (to.at - from.at)
    if (steps.length < 2) return last.at - first.at < PATIENCE_MS ? null : between(first, last)
    const newest = steps.at(-1)!
    const interval = (newest.at - steps[0].at) / (steps.length - 1)
    return last.at - newest.at > 3 * interval ? 0 : between(steps[0], newest)
  }
}
