export interface PeekedStream {
  /** At least as many bytes as were asked for, or all there are. */
  head: Uint8Array
  /** All bytes, those of the head first. Whoever begins to read them closes the source by ending. */
  whole: AsyncGenerator<Uint8Array, void>
  /** For those who read no further. */
  close: () => Promise<void>
}

/** Looks at the first bytes of a stream. */
export async function withHead(source: AsyncIterable<Uint8Array>, bytes: number): Promise<PeekedStream> {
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
