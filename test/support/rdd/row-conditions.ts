import { runInThisContext } from 'node:vm'
import type { Comparison, RowCondition } from '../../../src/closure/index.ts'

/** Conditions on rows, and their evaluation by JavaScript itself. */

type Constant = Extract<RowCondition, { op: Comparison }>['value']

const COMPARISONS: Comparison[] = ['<', '<=', '>', '>=', '===', '!==', '==', '!=']

export const NUMBERS = [
  -Infinity,
  -1.5,
  -1,
  -0,
  0,
  0.1,
  Math.fround(0.1),
  1,
  5,
  2 ** 32 - 1,
  2 ** 53,
  Infinity,
]
export const BIGINTS = [-1n, 0n, 1n, 5n, 2n ** 53n, 2n ** 53n + 1n, 2n ** 64n - 1n]
export const DATES = [-2, -1, 0, 1, 5, 86_400_000].map(ms => new Date(ms))
const ASCII = ['', ' ', '1', '5', '10', '1.5', '1e0', '9007199254740993', 'a', 'ab', 'b', 'x'.repeat(300)]
export const STRINGS = [...ASCII, 'é', '\uFEFFa', '\uFFFD', '\uFFFF', '😀', 'a\uFFFF', 'a😀']
const ODD = [undefined, null, true, false, NaN, new Date(NaN), '\uD83D', String(new Date(0))]
export const CONSTANTS: Constant[] = [...ODD, ...NUMBERS, ...BIGINTS, ...DATES, ...STRINGS]

/** Every condition without parts on a field. */
export function conditionsOn(field: string): RowCondition[] {
  const compared = COMPARISONS.flatMap(op =>
    CONSTANTS.flatMap((value): RowCondition[] => [
      // A captured Date is never the one in a row.
      { op, field, value: structuredClone(value) },
      { op, field, value, getsTime: true },
    ]),
  )
  const prefixes = [...STRINGS, '\uD83D', 'x'].map((value): RowCondition => ({
    op: 'startsWith',
    field,
    value,
  }))
  return [{ op: 'truthy', field }, { op: 'falsy', field }, ...compared, ...prefixes]
}

const compiled = new Map<string, (row: unknown, condition: RowCondition) => boolean>()

/** Whether a filter would accept the row, or throw. */
export function isKept(condition: RowCondition, row: unknown): boolean {
  if ('parts' in condition)
    return condition.parts[condition.op === 'and' ? 'every' : 'some'](part => isKept(part, row))
  const code =
    condition.op === 'startsWith'
      ? 'row[field].startsWith(value)'
      : 'value' in condition
        ? `row[field]${condition.getsTime ? '.getTime()' : ''} ${condition.op} value`
        : `${condition.op === 'truthy' ? '!!' : '!'}row[field]`
  const source = `(row, { field, value }) => { try { return ${code} } catch { return true } }`
  return compiled.getOrInsertComputed(code, () => runInThisContext(source))(row, condition)
}
