import { folded, identifier } from '../../duckdb/sql-text.ts'
import { bytesOfPieces, RANGED_TYPE, type Piece } from '../steps/relation.ts'
import { evenPieces } from '../steps/shares.ts'
import type { Input } from '../steps/step.ts'
import type { Origin } from './scope.ts'

/**
 * Tables are often stored in the order of an id or a day. The footers then tell which row groups have a range of that key, and
 * a cut by key needs no exchange: each task reads its range of each table.
 */

/** Tasks may read so much of a table together, beside one row group twice at each border. */
const OVERLAP_MAX = 1.25
/** Days from 1970 that DuckDB can add, far short of its infinite dates. */
const DAYS_MAX = 10_000_000n

/** The values at which the second and later tasks begin. Undefined where the table is not stored in the order of the key. */
export function bordersOf(key: Origin, parts: number): bigint[] | undefined {
  const bounded = boundedPieces(key)?.toSorted((a, b) => Number(a.min - b.min))
  if (bounded === undefined) return undefined
  const [, ...borders] = new Set(evenPieces(bounded, parts).map(([first]) => first!.min))
  if (key.column.type === 'DATE' && borders.some(days => days > DAYS_MAX || days < -DAYS_MAX))
    return undefined
  if (borders.length === 0 || borders.length + 1 <= parts / 2) return undefined
  // Row groups in no order all begin near the least key, and the last task would get them all.
  const shares = rangesOf(key, borders)?.pieces.map(pieces => bytesOfPieces(pieces) / bytesOfPieces(bounded))
  return shares?.every(share => share <= OVERLAP_MAX / shares.length + 2 / bounded.length) === true
    ? borders
    : undefined
}

/** Each task's range of a table. Undefined where the tasks would read too much of it twice. */
export function rangesOf(
  key: Origin,
  borders: readonly bigint[],
): Extract<Input, { pieces: unknown }> | undefined {
  const { name, columns, relation } = key.occurrence
  const bounded = boundedPieces(key)
  if (bounded === undefined || relation.kind !== 'stored') return undefined
  const ranges = [undefined, ...borders].map((from, index) => ({ from, to: borders[index] }))
  const pieces = ranges.map(({ from, to }) =>
    bounded.filter(({ min, max }) => (from === undefined || max >= from) && (to === undefined || min < to)),
  )
  if (bytesOfPieces(pieces.flat()) > (OVERLAP_MAX + borders.length / bounded.length) * bytesOfPieces(bounded))
    return undefined
  const test = (sign: string, value: bigint | undefined): string[] =>
    value === undefined
      ? []
      : [
          `${identifier(key.column.name)} ${sign} ${key.column.type === 'DATE' ? `DATE '1970-01-01' + (${value})` : value}`,
        ]
  const where = ranges.map(({ from, to }) => [...test('>=', from), ...test('<', to)].join(' AND '))
  return { name, columns, relation, pieces, where }
}

function boundedPieces({
  occurrence: { relation },
  column,
}: Origin): (Piece & { min: bigint; max: bigint })[] | undefined {
  if (
    relation.kind !== 'stored' ||
    !RANGED_TYPE.test(column.type) ||
    relation.scan.constants.includes(column.name)
  )
    return undefined
  const name = folded(column.name)
  const bounded = relation.pieces.flatMap(piece => {
    const bounds = piece.bounds?.get(name)
    return bounds === undefined ? [] : [{ ...piece, ...bounds }]
  })
  return bounded.length === relation.pieces.length ? bounded : undefined
}
