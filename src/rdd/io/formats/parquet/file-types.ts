import { INSTANT, type TypedColumn } from '../../../../rows/types/data-type.ts'
import type { FileInput } from '../file-input.ts'
import { INSTANT_KEY, parquetColumns } from './parquet-types.ts'

/** Enough for most footers. */
const FIRST_READ = { initialFetchSize: 1 << 16 }

/** The types of a file's columns, except those that the writer lacks. */
export async function fileTypes(input: FileInput): Promise<TypedColumn[]> {
  const { parquetSchema } = await import('hyparquet')
  const { checkedMetadata } = await import('./parquet-checks.ts')
  const file = {
    byteLength: input.sizeBytes,
    slice: async (start: number, end = input.sizeBytes) => (await input.gather(start, end)).buffer,
  }
  const metadata = await checkedMetadata(file, FIRST_READ)
  const keys = new Set(metadata.key_value_metadata?.map(({ key }) => key))
  return parquetColumns(parquetSchema(metadata).children).map(({ name, type }) => ({
    name,
    type: type.kind === 'timestamp' && keys.has(INSTANT_KEY + name) ? INSTANT : type,
  }))
}
