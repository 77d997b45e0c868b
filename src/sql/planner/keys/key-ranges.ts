import { folded, identifier } from '../../duckdb/sql-text.ts'
import { bytesOfPieces, RANGED_TYPE, type Piece } from '../steps/relation.ts'
import { evenPieces } from '../steps/scan-assignment.ts'
import { hashOf, keyText, type Input } from '../steps/step.ts'
import type { ColumnOrigin } from '../scope.ts'

/**
 * Range partitioning without a shuffle. Tables are often clustered by an id or a date. Row group statistics then locate
 * each key range, so each task reads its range of every table directly.
 */

/** The maximum read amplification, not counting two row groups that are read twice at each boundary. */
const OVERLAP_MAX = 1.25
/** Days from 1970 that DuckDB can add, far short of its infinite dates. */
const DAYS_MAX = 10_000_000n

/** Both bounds are inclusive. */
interface Range {
  min: bigint
  max: bigint
}

/** Disjoint ranges of similar size that cover all values. Undefined unless the table is clustered by the key. */
export function rangesOf(key: ColumnOrigin, parts: number): Range[] | undefined {
  const bounded = boundedPieces(key)?.toSorted((a, b) => Number(a.min - b.min)) ?? []
  const starts = [...new Set(evenPieces(bounded, parts).map(([first]) => first!.min))]
  if (starts.length < 2 || starts.length <= parts / 2) return undefined
  if (key.column.type === 'DATE' && starts.some(days => days > DAYS_MAX || days < -DAYS_MAX)) return undefined
  const ranges = starts.map((min, at) => ({
    min: at === 0 ? -(2n ** 63n) : min,
    max: (starts[at + 1] ?? 2n ** 63n) - 1n,
  }))
  // Unclustered row groups all start near the minimum, so the last task would get them all.
  const bytesMax = (OVERLAP_MAX / ranges.length + 2 / bounded.length) * bytesOfPieces(bounded)
  return piecesIn(key, ranges)?.every(pieces => bytesOfPieces(pieces) <= bytesMax) === true
    ? ranges
    : undefined
}

/**
 * The task inputs for the key's table and for the followers clustered by it. Empty if the table itself is not.
 * @param isTogether Rows with equal keys must be in one task.
 */
export function inputsByRange(
  [key, ...followers]: readonly ColumnOrigin[],
  ranges: readonly Range[],
  isTogether: boolean,
): Input[] {
  const overlapping = piecesIn(key!, ranges)
  if (overlapping === undefined) return []
  // Prefer whole row groups: DuckDB assumes a selectivity of 20% for a filter, and then picks a worse join order.
  const own = overlapping.map((pieces, at) => pieces.filter(({ min }) => min >= ranges[at]!.min))
  const isFiltered = own.some(
    ({ length }, at) => length < overlapping[at]!.length && (isTogether || length === 0),
  )
  const needed = isFiltered
    ? ranges
    : ranges.map(({ min, max }, at) => ({
        min,
        max: own[at]!.reduce((most, piece) => (piece.max > most ? piece.max : most), max),
      }))
  const inputOf = (
    { occurrence: { name, columns, relation }, column }: ColumnOrigin,
    pieces: Piece[][] | undefined,
  ): Input[] =>
    pieces === undefined || relation.kind !== 'stored'
      ? []
      : [
          {
            name,
            columns,
            relation,
            pieces,
            hash: hashOf([keyText(column)]),
            ...(isFiltered && { where: conditionsOf(column, ranges) }),
          },
        ]
  return [
    ...inputOf(key!, isFiltered ? overlapping : own),
    ...followers.flatMap(each => inputOf(each, piecesIn(each, needed))),
  ]
}

function conditionsOf({ name, type }: ColumnOrigin['column'], ranges: readonly Range[]): string[] {
  const borders = ranges
    .slice(1)
    .map(({ min }) => (type === 'DATE' ? `DATE '1970-01-01' + (${min})` : String(min)))
  const test = (sign: string, border: string | undefined): string[] =>
    border === undefined ? [] : [`${identifier(name)} ${sign} ${border}`]
  return ranges.map((_, at) => [...test('>=', borders[at - 1]), ...test('<', borders[at])].join(' AND '))
}

/** The row groups that overlap each range. Undefined where the tasks would read too many of them twice. */
function piecesIn(key: ColumnOrigin, ranges: readonly Range[]): (Piece & Range)[][] | undefined {
  const bounded = boundedPieces(key)
  if (bounded === undefined) return undefined
  const pieces = ranges.map(({ min, max }) => bounded.filter(piece => piece.max >= min && piece.min <= max))
  const bytesMax = (OVERLAP_MAX + (2 * (ranges.length - 1)) / bounded.length) * bytesOfPieces(bounded)
  return bytesOfPieces(pieces.flat()) > bytesMax ? undefined : pieces
}

function boundedPieces({ occurrence: { relation }, column }: ColumnOrigin): (Piece & Range)[] | undefined {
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
