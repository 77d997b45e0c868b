/** The end of a Parquet file: its footer, the footer's length, and the magic. */

export const PARQUET_MAGIC = Buffer.from('PAR1')
/** The footer's length and the magic. */
export const TAIL_BYTES = 8

interface FooterRequest {
  sizeBytes: number
  /** A longer footer takes a second read. */
  firstReadBytes: number
  footerBytesMax?: number
  read: (start: number, end: number) => Promise<Buffer>
  /** Makes the error for a file that has no footer. */
  refuse: (reason: string) => Error
}

/** The encoded footer, without the trailing length and magic. */
export async function readFooter(request: FooterRequest): Promise<Buffer> {
  const { sizeBytes, firstReadBytes, footerBytesMax = Infinity, read, refuse } = request
  const lastAt = Math.max(0, sizeBytes - firstReadBytes)
  const last = await read(lastAt, sizeBytes)
  if (last.length < TAIL_BYTES || !last.subarray(-PARQUET_MAGIC.length).equals(PARQUET_MAGIC))
    throw refuse(
      'it does not end as Parquet does: it is truncated, compressed, encrypted, or of another format',
    )
  const length = last.readUInt32LE(last.length - TAIL_BYTES)
  const start = sizeBytes - TAIL_BYTES - length
  if (start < 0 || length > footerBytesMax) throw refuse(`its Parquet footer claims to have ${length} bytes`)
  if (start >= lastAt) return last.subarray(start - lastAt, -TAIL_BYTES)
  return Buffer.concat([await read(start, lastAt), last], length)
}

/** Joins the pieces of a footer, and adds its length and the magic. */
export function fileTail(footer: readonly Uint8Array[]): Buffer<ArrayBuffer> {
  const tail = Buffer.concat([...footer, Buffer.alloc(TAIL_BYTES - PARQUET_MAGIC.length), PARQUET_MAGIC])
  tail.writeUInt32LE(tail.length - TAIL_BYTES, tail.length - TAIL_BYTES)
  return tail
}
