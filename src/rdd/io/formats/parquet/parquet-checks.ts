import { parquetMetadata, type AsyncBuffer, type FileMetaData, type MetadataOptions } from 'hyparquet'
import { withoutUndefinedBounds } from './footer/undefined-bounds.ts'
import { fileTail, readFooter } from './footer/file-tail.ts'

/** Large enough to fetch nearly all footers in one read. */
const FIRST_READ_BYTES = 512 * 1024

/** Reads the footer, and checks the counts that the library trusts. @throws Error for damage */
export async function checkedMetadata(
  file: AsyncBuffer,
  { initialFetchSize = FIRST_READ_BYTES, ...options }: MetadataOptions & { initialFetchSize?: number },
): Promise<FileMetaData> {
  const footer = await readFooter({
    sizeBytes: file.byteLength,
    firstReadBytes: initialFetchSize,
    read: async (start, end) => Buffer.from(await file.slice(start, end)),
    refuse: reason => new Error(reason),
  })
  const tail = fileTail([withoutUndefinedBounds(footer)])
  const metadata = parquetMetadata(tail, options)
  const { schema, row_groups: groups } = metadata
  if (schema.some(({ num_children: count = 0 }) => !(Number.isInteger(count) && count >= 0)))
    throw new Error('its schema is damaged')
  // With a wrong number of rows the library leaves rows out, or adds empty ones.
  const repeated = new Set(schema.flatMap(each => (each.repetition_type === 'REPEATED' ? each.name : [])))
  for (const { num_rows: rows, columns } of groups) {
    const flat = columns.find(
      ({ meta_data: meta }) => meta?.path_in_schema.length === 1 && !repeated.has(meta.path_in_schema[0]!),
    )
    const values = flat?.meta_data?.num_values ?? rows
    if (values !== rows) throw new Error(`a row group claims ${rows} rows, but has ${values}`)
  }
  return metadata
}
