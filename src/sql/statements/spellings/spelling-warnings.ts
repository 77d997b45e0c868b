import { z } from 'zod'
import { ShoalError } from '../../../base/errors.ts'
import { textKey } from '../../../rdd/plan/inputs/may-match.ts'
import type { DataType, TypedColumn } from '../../../rows/types/data-type.ts'
import { actionsOf, type Add } from '../../delta/log/actions.ts'
import { commitName, LOG_FOLDER } from '../../delta/log/log-files.ts'
import { dataTypeOf, fieldNamed, type Field } from '../../delta/log/schema.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { rowCountOf, statisticsOf } from '../../delta/read/statistics.ts'
import { declaration, type StoredText } from '../../delta/write/file-text.ts'
import { folded, literal } from '../../duckdb/sql-text.ts'
import { generated } from '../script.ts'
import { Pins } from '../select/pins.ts'
import type { Session } from '../session.ts'
import {
  boundsQuery,
  doubledQuery,
  uniformQuery,
  type ComparedText,
  type Comparison,
  type Side,
} from './spelling-queries.ts'

/**
 * Up to 0.5.0, and after some queries in 0.6.0, a text column got `1.1` for a file's `1.10`. A write that stores `1.10`
 * warns if the table has that value only as `1.1`. It reads stored files only if their statistics admit such a value.
 */

/** How much of those files is searched. The spelling of these rows stands for that of the others. */
const SEARCHED_ROWS_MAX = 100_000
const SEARCHED_FILES_MAX = 16

const WRITTEN = '__written'
const STORED = '__stored'

const indexRow = z.object({ index: z.coerce.number() })
const doubledRow = indexRow.extend({ text: z.string(), respelled: z.string() })
const boundsRow = indexRow.extend({
  low: z.string(),
  high: z.string(),
  example: z.string(),
  textLow: z.string(),
  textHigh: z.string(),
})
const markedCommit = z.object({ keepsFileText: z.literal(true) })

type Context = Pick<Session, 'files' | 'signal' | 'withQuery'>
type Bounds = z.output<typeof boundsRow>

/** The computed source of a MERGE. */
interface MergeSource {
  /** Its name in `pins`. */
  name: string
  pins: Pins
  columns: readonly TypedColumn[]
  /** The folded names in the join's condition. */
  joined: ReadonlySet<string>
}

/** @param written The new files. @param table The files that stay. */
export async function appendedSpellingWarnings(
  context: Context,
  texts: readonly StoredText[],
  written: Snapshot,
  table: Snapshot,
): Promise<string[]> {
  if (table.files.size === 0 || (await hasKeptFileText(context, table))) return []
  const pins = new Pins()
  pins.bind(WRITTEN, written)
  return await warningsOf(context, { texts, given: tableSide(WRITTEN), keys: [] }, table, pins)
}

/** Keys from files are compared in any table, because they miss their rows whoever has stored those. */
export async function mergedSpellingWarnings(
  context: Context,
  all: readonly StoredText[],
  { name, pins, columns, joined }: MergeSource,
  table: Snapshot,
): Promise<string[]> {
  if (table.files.size === 0) return []
  const ofKeys = all.filter(({ field }) => joined.has(folded(field.name)))
  const otherKeys = columns.flatMap((column, position) => {
    const field = joined.has(folded(column.name)) ? fieldNamed(table.fields, column.name) : undefined
    if (field === undefined || all.some(text => text.position === position)) return []
    const innerPath = pathToText(column.type, dataTypeOf(field.type))
    return innerPath === undefined ? [] : { field, position, innerPath }
  })
  const ofOldTable = [...all, ...otherKeys]
  const texts =
    ofKeys.length === ofOldTable.length || (await hasKeptFileText(context, table)) ? ofKeys : ofOldTable
  if (texts.length === 0) return []
  const keys = columns
    .flatMap(column => fieldNamed(table.fields, column.name) ?? [])
    .filter(field => joined.has(folded(field.name)) && typeof field.type === 'string')
  const given: Side = { from: name, columnOf: ({ position }) => columns[position]!.name }
  return await warningsOf(context, { texts, given, keys }, table, pins)
}

/** Undefined unless both are text, or lists of it. */
function pathToText(given: DataType, stored: DataType, path: string[] = []): string[] | undefined {
  if (given.kind === 'list' && stored.kind === 'list')
    return pathToText(given.item, stored.item, [...path, '[]'])
  return given.kind === 'text' && stored.kind === 'text' ? path : undefined
}

/** Whether 0.7.0 or a later release has created it. False once its first commit has been vacuumed. */
async function hasKeptFileText({ files, signal }: Context, { path }: Snapshot): Promise<boolean> {
  const file = `${path}/${LOG_FOLDER}/${commitName(0)}`
  const content = await files.store.read(file, { signal })
  const [first] = content === undefined ? [] : actionsOf(file, content.subarray(0, content.indexOf(0x0a) + 1))
  return markedCommit.safeParse(first?.commitInfo).success
}

/** An append does not depend on the stored files, so it must not fail if they cannot be read. */
async function warningsOf(
  context: Context,
  comparison: Comparison,
  table: Snapshot,
  pins: Pins,
): Promise<string[]> {
  try {
    return [...new Set(await compare(context, comparison, table, pins))]
  } catch (error) {
    context.signal?.throwIfAborted()
    if (!(error instanceof ShoalError)) throw error
    return [
      `the new texts of ${table.path} could not be compared with the spelling of its stored ones: ${error.message}`,
    ]
  }
}

async function compare(
  context: Context,
  comparison: Comparison,
  table: Snapshot,
  pins: Pins,
): Promise<string[]> {
  const { texts } = comparison
  const rowsOf = async <Row>(sql: string, row: z.ZodType<Row>): Promise<Row[]> =>
    z.array(row).parse(await context.withQuery(generated(sql, 0), query => query.rows(), { pins }))
  const bounds = (await rowsOf(boundsQuery(comparison), boundsRow)).filter(({ index, low, high }) =>
    table.files.values().some(mayHave(texts[index]!.field, low, high)),
  )
  if (bounds.length === 0) return []

  const { files, rowCount, isComplete } = filesToSearch(table, texts, bounds)
  pins.bind(STORED, { ...table, files })
  const stored = tableSide(
    rowCount > SEARCHED_ROWS_MAX ? `(FROM ${STORED} LIMIT ${SEARCHED_ROWS_MAX})` : STORED,
  )
  const doubled = await rowsOf(doubledQuery(comparison, stored), doubledRow)
  const isSettled = isComplete || doubled.length === bounds.length
  const uniform = isSettled ? [] : await rowsOf(uniformQuery(comparison, stored), indexRow)
  return bounds.flatMap(({ index, low, example }) => {
    const found = doubled.find(row => row.index === index)
    if (found !== undefined)
      return warning(table, texts[index]!, `has ${literal(found.respelled)}`, found.text)
    const isLikely = 'column' in texts[index]! && uniform.some(row => row.index === index)
    return isLikely ? warning(table, texts[index]!, `has spellings like ${literal(low)}`, example) : []
  })
}

/** The oldest files that may have SQL's spelling of a new value, and then those that may have its own. */
function filesToSearch(
  table: Snapshot,
  texts: readonly ComparedText[],
  bounds: readonly Bounds[],
): { files: Map<string, Add>; rowCount: number; isComplete: boolean } {
  const all = [...table.files].sort(([, a], [, b]) => a.modificationTime - b.modificationTime)
  const within = (low: 'low' | 'textLow', high: 'high' | 'textHigh'): [string, Add][] => {
    const tests = bounds.map(each => mayHave(texts[each.index]!.field, each[low], each[high]))
    return all.filter(([, add]) => tests.some(test => test(add)))
  }
  const candidates = new Map([...within('low', 'high'), ...within('textLow', 'textHigh')])
  const files = new Map<string, Add>()
  let rowCount = 0
  for (const [path, add] of candidates) {
    if (files.size === SEARCHED_FILES_MAX || rowCount >= SEARCHED_ROWS_MAX) break
    files.set(path, add)
    rowCount += rowCountOf(add) ?? Infinity
  }
  return { files, rowCount, isComplete: files.size === candidates.size && rowCount <= SEARCHED_ROWS_MAX }
}

/** Tests whether a file may have a text between these bounds. */
function mayHave(field: Field, low: string, high: string): (add: Add) => boolean {
  const statistics = statisticsOf(field)
  const from = textKey(low)
  const to = textKey(high)
  return add => {
    const folder = add.partitionValues[field.name]
    if (folder !== undefined) return folder !== null && folder >= low && folder <= high
    const { min = from, max = to, hasOnlyNulls } = statistics(add)
    return !hasOnlyNulls && min <= to && max >= from
  }
}

function tableSide(from: string): Side {
  return { from, columnOf: ({ field }) => field.name }
}

function warning({ path, version }: Snapshot, text: ComparedText, finding: string, example: string): string {
  if (!('column' in text))
    return (
      `column "${text.field.name}" of ${path} ${finding} where the source has ${literal(example)}, and as keys these do not match. ` +
      `Releases before 0.7.0 could lose digits and escapes of JSON. If they are one value, RESTORE version ${version}, and ` +
      `UPDATE the stored texts before you merge again`
    )
  return (
    `column "${text.field.name}" of ${path} ${finding} where the files have ${literal(example)}, and as keys these do not match. ` +
    `Releases before 0.7.0 could store a file's text so. If they are one value, RESTORE version ${version}, and before you write ` +
    `again, either UPDATE the stored texts, or ${declaration(text, text.type)}. If they differ, declare it as text, which gives no warning`
  )
}
