export interface PeekedStream {
  /** At least the requested number of bytes, unless the stream is shorter. */
  head: Uint8Array
  /** The entire stream, including `head`. Once iteration has started, ending it closes the source. */
  whole: AsyncGenerator<Uint8Array, void>
  /** Closes the source without reading `whole`. */
  close: () => Promise<void>
}

/** Reads the first bytes of a stream without consuming them. */
export async function peekStream(source: AsyncIterable<Uint8Array>, bytes: number): Promise<PeekedStream> {
  const iterator = source[Symbol.asyncIterator]()
  let head: Uint8Array = new Uint8Array(0)
  while (head.length < bytes) {
    const { done, value } = await iterator.next()
    if (done === true) break
    head = head.length === 0 ? value : Buffer.concat([head, value])
  }
  const close = async (): Promise<void> => {
    await iterator.return?.()
  }
  async function* whole(): AsyncGenerator<Uint8Array, void> {
    try {
      if (head.length > 0) yield head
      for (;;) {
        const { done, value } = await iterator.next()
        if (done === true) return
        yield value
      }
    } finally {
      await close()
    }
  }
  return { head, whole: whole(), close }
}
