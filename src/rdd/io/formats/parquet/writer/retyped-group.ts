import { parquetReadObjects } from 'hyparquet'
import { asWritten, type Warner } from '../../json-values.ts'
import { COMPRESSORS } from '../codecs.ts'
import { PARSERS } from '../parsers.ts'
import type { SchemaElement } from './metadata.ts'
import { ParquetLayout } from './parquet-file.ts'
import { RowGroupWriter, type EncodedGroup, type GroupOptions } from './row-group.ts'

/** JSON stays text, so that it is stored again unchanged. */
const TEXT_PARSERS = {
  ...PARSERS,
  jsonFromBytes: (bytes: Uint8Array | undefined) => bytes && asWritten(PARSERS.stringFromBytes(bytes) ?? ''),
}

/**
 * Fits a row group that was encoded before the types of all partitions were known. Only the columns whose type or unit has
 * changed are encoded again.
 * @throws TypeError for a value that does not fit
 */
export async function retypedGroup(
  group: EncodedGroup,
  options: GroupOptions,
  task: Warner,
): Promise<EncodedGroup> {
  const { rows, columns } = group
  const isTooCoarse = ({ converted_type: unit }: SchemaElement): boolean =>
    options.hasMicroseconds === true && unit === 'TIMESTAMP_MILLIS'
  const changed = Object.entries(options.columns).filter(([name, type]) => {
    const column = columns.get(name)
    return column?.type !== type || column.elements.some(isTooCoarse)
  })
  const names = new Set(changed.map(([name]) => name))
  const writer = new RowGroupWriter({ ...options, columns: Object.fromEntries(changed) }, task)
  if (changed.length > 0) {
    const stored = await rowsOf({
      rows,
      columns: new Map(columns.entries().filter(([name]) => names.has(name))),
    })
    for (const row of stored) writer.add(row)
  }
  const all = new Map([...columns, ...writer.take().columns])
  return { rows, columns: new Map(Object.keys(options.columns).map(name => [name, all.get(name)!])) }
}

async function rowsOf(group: EncodedGroup): Promise<unknown[]> {
  const { rows, columns } = group
  if (columns.size === 0) return Array.from({ length: rows }, () => ({}))
  const elements = [...columns.values()].flatMap(column => column.elements)
  const layout = new ParquetLayout([{ name: 'root', num_children: columns.size }, ...elements])
  const file = new Uint8Array(Buffer.concat([...layout.add(group), layout.finish()])).buffer
  return await parquetReadObjects({ file, compressors: COMPRESSORS, parsers: TEXT_PARSERS, utf8: false })
}
