import { parquetMetadata, type AsyncBuffer, type FileMetaData, type MetadataOptions } from 'hyparquet'
import { withoutUndefinedBounds } from './footer/undefined-bounds.ts'
import { markGeoColumns } from './hyparquet-internals.ts'

const MAGIC = Buffer.from('PAR1')
/** A file ends with its footer's length and the magic. */
const TAIL_BYTES = 8
/** Large enough to fetch nearly all footers in one read. */
const FIRST_READ_BYTES = 512 * 1024

/** Reads the footer, and checks the counts that the library trusts. @throws Error for damage */
export async function checkedMetadata(
  file: AsyncBuffer,
  { initialFetchSize = FIRST_READ_BYTES, ...options }: MetadataOptions & { initialFetchSize?: number },
): Promise<FileMetaData> {
  const footer = withoutUndefinedBounds(await readFooter(file, initialFetchSize))
  const tail = Buffer.concat([footer, Buffer.alloc(TAIL_BYTES - MAGIC.length), MAGIC])
  tail.writeUInt32LE(footer.length, footer.length)
  // Its search for geometry columns loops forever over a negative count, so that comes after the check.
  const metadata = parquetMetadata(tail, { ...options, geoparquet: false })
  const { schema, row_groups: groups } = metadata
  if (schema.some(({ num_children: count = 0 }) => !(Number.isInteger(count) && count >= 0)))
    throw new Error('its schema is damaged')
  markGeoColumns(schema, metadata.key_value_metadata)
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

async function readFooter(file: AsyncBuffer, firstReadBytes: number): Promise<Buffer> {
  const lastAt = Math.max(0, file.byteLength - firstReadBytes)
  const last = Buffer.from(await file.slice(lastAt, file.byteLength))
  if (last.length < TAIL_BYTES || !last.subarray(-MAGIC.length).equals(MAGIC))
    throw new Error('it does not end with PAR1')
  const length = last.readUInt32LE(last.length - TAIL_BYTES)
  const start = file.byteLength - TAIL_BYTES - length
  if (start < 0) throw new Error(`its footer claims to have ${length} bytes`)
  if (start >= lastAt) return last.subarray(start - lastAt, -TAIL_BYTES)
  return Buffer.concat([Buffer.from(await file.slice(start, lastAt)), last], length)
}
