// Compares two strings line by line.
// SPDX-License-Identifier: Apache-2.0

export type Change = { sign: ' ' | '-' | '+'; line: string }

/** Above this many pairs of differing lines, the middle of the strings is shown as replaced. */
const CELLS_MAX = 16e6

/** Returns the lines of both strings in order, by their longest common subsequence. */
export function diff(before: string, after: string): Change[] {
  const [a, b] = [before.split('\n'), after.split('\n')]
  const mark = (sign: Change['sign'], lines: string[]) => lines.map((line) => ({ sign, line }))
  const shortest = Math.min(a.length, b.length)
  let [head, tail] = [0, 0]
  while (head < shortest && a[head] === b[head]) head++
  while (head + tail < shortest && a.at(-1 - tail) === b.at(-1 - tail)) tail++
  const [x, y] = [a.slice(head, a.length - tail), b.slice(head, b.length - tail)]
  const changes = mark(' ', a.slice(0, head))
  let [i, j] = [0, 0]
  if (x.length * y.length <= CELLS_MAX) {
    const common = Array.from({ length: x.length + 1 }, () => new Uint16Array(y.length + 1))
    for (let row = x.length - 1; row >= 0; row--)
      for (let column = y.length - 1; column >= 0; column--)
        common[row][column] =
          x[row] === y[column]
            ? common[row + 1][column + 1] + 1
            : Math.max(common[row + 1][column], common[row][column + 1])
    while (i < x.length && j < y.length)
      if (x[i] === y[j]) changes.push({ sign: ' ', line: y[(i++, j++)] })
      else if (common[i + 1][j] >= common[i][j + 1]) changes.push({ sign: '-', line: x[i++] })
      else changes.push({ sign: '+', line: y[j++] })
  }
  const rest = [mark('-', x.slice(i)), mark('+', y.slice(j)), mark(' ', a.slice(a.length - tail))]
  return changes.concat(...rest)
}
