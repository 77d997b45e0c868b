import { isTemporalTime } from '../../../../base/values/temporal.ts'
import { parseDeclaredType } from '../../../../rows/types/declared-types.ts'
import { folderValue } from '../folder-columns.ts'
import { textOf } from '../json-text.ts'
import { isRecord } from '../schema/row-schema.ts'
import { Mismatch, writerOf } from './writer/column-writers.ts'
import { rowError } from './writer/row-errors.ts'

/**
 * Checks a partition column against its declared type, which no file stores. The folders of a DATE get no time of day.
 * @throws TypeError for a value that does not fit
 */
export function typedFolder(column: string, text: string): (row: unknown) => unknown {
  const type = parseDeclaredType(column, text)
  const isDay = type.kind === 'date'
  const { add, leaves } = writerOf(type, { path: [column], definition: 0, repetition: 0, toJson: String })
  return row => {
    if (!isRecord(row)) return row
    const value = row[column]
    try {
      add(value, 0)
    } catch (error) {
      if (!(error instanceof Mismatch)) throw error
      error.path.unshift(column)
      throw rowError(error, { operator: 'saveAsParquet', columns: { [column]: text }, option: 'types' })
    }
    for (const leaf of leaves) leaf.clear()
    if (!isDay) return row
    const day = isTemporalTime(value) ? value : (textOf(value) ?? value)
    return { ...row, [column]: folderValue(day, column)?.replace(/[T ].*/, '') }
  }
}
