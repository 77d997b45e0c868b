/** Converts strings and byte arrays to the stream that `put` takes. */
export async function* bytesOf(...parts: readonly (string | Uint8Array)[]): AsyncGenerator<Uint8Array> {
  for (const part of parts) yield typeof part === 'string' ? Buffer.from(part) : part
}

export async function gatherBytes(source: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const chunks: Uint8Array[] = []
  for await (const chunk of source) chunks.push(chunk)
  return Buffer.concat(chunks)
}

export async function textOf(source: AsyncIterable<Uint8Array>): Promise<string> {
  return (await gatherBytes(source)).toString()
}
