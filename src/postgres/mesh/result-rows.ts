import { failure } from '../errors.ts'
import { formatAt, type Description, type Field, type QueryRequest } from '../request.ts'
import { binaryEncoder } from '../values/binary.ts'
import { copyData } from '../values/copy-rows.ts'
import { DataRowWriter, type OutputColumn } from '../values/data-rows.ts'
import { opaqueEncoder } from '../values/opaque-types.ts'
import { wireTypeOfOid } from '../values/types.ts'

/** PostgreSQL's text of each value, as CSV. */
type Csv = AsyncIterable<Uint8Array> | Iterable<Uint8Array>

/** A query whose tables have all been looked up. */
export interface StartedQuery {
  description: Description
  /** Undefined if it is only described. */
  csv: Csv | undefined
}

/** The DataRow or CopyData messages of a result. */
export async function* resultRows(
  { description: { fields }, csv }: StartedQuery,
  { binding, copy }: QueryRequest,
): AsyncGenerator<Buffer, void> {
  if (binding === undefined || csv === undefined) return
  const columns = fields.map((field, at) => ({
    name: field.name,
    encode: formatAt(binding.formats, at) === 'binary' ? encoderOf(field) : undefined,
  }))
  const rows = dataRows(csv, columns)
  yield* copy === undefined ? rows : copyData(rows, fields, copy)
}

function encoderOf({ name, oid }: Field): OutputColumn['encode'] {
  const type = wireTypeOfOid(oid)
  if (type !== undefined) return binaryEncoder(type)
  const encode = opaqueEncoder(oid)
  if (encode !== undefined) return encode
  throw failure(
    'notSupported',
    `the type of column "${name}" (OID ${oid}) is only sent in the text format: cast it to text`,
  )
}

async function* dataRows(chunks: Csv, columns: OutputColumn[]): AsyncGenerator<Buffer, void> {
  const writer = new DataRowWriter(columns)
  for await (const csv of chunks) yield writer.write(csv)
  writer.end()
}
