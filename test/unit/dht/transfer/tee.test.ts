import { describe, expect, it } from 'vitest'
import { Tee } from '../../../../src/dht/transfer/tee.ts'

async function take(tee: Tee, signal = new AbortController().signal): Promise<number[]> {
  const bytes: number[] = []
  for await (const chunk of tee.read(signal, () => {})) bytes.push(...chunk)
  return bytes
}

describe('tee', () => {
  it('gives every reader all bytes in order, also one that comes after the end', async () => {
    const tee = new Tee()
    const readers = [take(tee), take(tee)]
    for (const chunk of [[1, 2], [], [3]]) tee.push(Uint8Array.from(chunk))
    tee.end()
    for (const read of [...readers, take(tee)]) expect(await read).toEqual([1, 2, 3])
  })

  it('starts a new reader at the first chunk that is not fully released', async () => {
    const tee = new Tee()
    tee.push(Uint8Array.of(1, 2))
    tee.push(Uint8Array.of(3, 4))
    tee.release(3)
    tee.end()
    expect(tee.start).toBe(2)
    expect(await take(tee)).toEqual([3, 4])
  })

  it('fails an aborted reader, so that a partial block never looks complete', async () => {
    const tee = new Tee()
    const controller = new AbortController()
    const read = take(tee, controller.signal)
    controller.abort(new Error('gone'))
    await expect(read).rejects.toThrow('gone')
  })
})
