import { parquetSchema, type RowGroup } from 'hyparquet'
import { minOf } from '../../../../base/arrays.ts'
import { objectBuilder } from '../../../../rows/codec/row-builder.ts'
import { mayMatch } from '../../../plan/inputs/may-match.ts'
import { decodeCondition } from '../../../plan/inputs/planned-condition.ts'
import { skipCorrupt } from '../corrupt-files.ts'
import type { FileInput } from '../file-input.ts'
import { compressorsOf } from './codecs.ts'
import { withoutDeleted } from './delta/deleted-rows.ts'
import { groupColumns, type GroupReading } from './group-columns.ts'
import { checkCalendar } from './legacy-calendar.ts'
import { checkedMetadata } from './parquet-checks.ts'
import { ParquetInput } from './parquet-input.ts'
import type { ParquetOptions } from './parquet-options.ts'
import { PARSERS, parsersOf } from './parsers.ts'
import { plainLayout, tableLayout, type OpenedFile, type RowLayout } from './row-layout.ts'
import type { TableRows } from './delta/table-rows.ts'

/** Yields the rows of a task's range of a file, in batches. */
export async function* rangeRows(
  input: FileInput,
  options: ParquetOptions,
  table: TableRows | undefined,
): AsyncGenerator<unknown[], void, undefined> {
  await using file = new ParquetInput(input)
  const metadata = await file.decode(() => checkedMetadata(file, { parsers: PARSERS }))
  const { root, groups, compressors } = await file.decode(async () => ({
    root: parquetSchema(metadata),
    groups: groupsOf(metadata.row_groups, input),
    compressors: await compressorsOf(metadata.row_groups),
  }))
  const opened: OpenedFile = { input, file, metadata, root }
  const layout = table ? await tableLayout(opened, options, table) : plainLayout(opened, options)
  await file.decode(() =>
    checkCalendar(file, metadata, groups, name => layout.columns?.includes(name) ?? true),
  )
  const reading: GroupReading = {
    file,
    root,
    columns: layout.columns,
    unread: layout.unread,
    compressors,
    checksums: input.drops?.ignoresCorruptFiles === true,
    options,
    parsers: parsersOf(options),
  }
  for (const group of matchingGroups(groups, layout, input)) yield* groupRows(group, opened, layout, reading)
}

/** The offset of a row group's first page; 0 for a group without columns. */
function beginningOf({ columns }: RowGroup): number {
  const offsets = columns.flatMap(({ meta_data: meta }) =>
    // Some writers say 0 for no dictionary.
    meta === undefined ? [] : [Number(meta.dictionary_page_offset || meta.data_page_offset)],
  )
  return offsets.length === 0 ? 0 : minOf(offsets)
}

/** The row groups that have rows, and begin in the range. */
function groupsOf(all: readonly RowGroup[], { start, end, sizeBytes }: FileInput): RowGroup[] {
  return all.filter(group => {
    if (!(group.num_rows >= 0n && group.total_byte_size >= 0n))
      throw new Error('a row group has no valid size')
    // Clamped, so that some task reports a group whose offset is outside the file.
    const at = Math.max(0, Math.min(beginningOf(group) || 0, sizeBytes - 1))
    return at >= start && at < end && group.num_rows > 0n
  })
}

/** Leaves out the row groups whose statistics contradict the job's filter. */
function matchingGroups(groups: RowGroup[], layout: RowLayout, { pruning }: FileInput): RowGroup[] {
  if (!pruning?.condition) return groups
  const condition = decodeCondition(pruning.condition)
  return groups.filter(group => mayMatch(condition, field => layout.statisticsOf(group, field)))
}

async function* groupRows(
  group: RowGroup,
  { input, file }: OpenedFile,
  layout: RowLayout,
  reading: GroupReading,
): AsyncGenerator<unknown[], void, undefined> {
  const deleted = layout.deletedIn?.(group)
  try {
    let at = 0
    for await (const { count, columns } of file.decodeAll(groupColumns(group, reading))) {
      const fields = await file.decode(async () => layout.fit(columns, count))
      const rows = objectBuilder([...fields.keys()], 'parquet')([...fields.values()], count)
      yield deleted === undefined ? rows : withoutDeleted(rows, deleted, at)
      at += count
    }
  } catch (error) {
    // Other tasks read the later groups of a large file anyway, so damage costs only its own group.
    skipCorrupt(input, error)
  }
}
