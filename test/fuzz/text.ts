import assert from 'node:assert/strict'
import { gzipSync } from 'node:zlib'
import { below } from '../../src/base/random.ts'
import { Splitter } from '../../src/dht/writes/splitter.ts'
import { inChunks, textOf } from './fuzz-input.ts'
import type { FuzzTarget } from './target.ts'
import { createLocal } from '../../src/sql/index.ts'

const UNITS = ['\n', '\n', '\r\n', '\r', 'a', 'bc', 'ü', '😀', '', '\ufeff', '\0', '\u2028']

function linesOf(text: string): string[] {
  const lines = text.replace(/^\ufeff/, '').split('\n')
  if (lines.at(-1) === '') lines.pop()
  return lines.map(line => line.replace(/\r$/, ''))
}

/** Each line is read once and in order, for any number of partitions. */
export const textLines: FuzzTarget = {
  name: 'text-lines',
  async play(random) {
    const text = textOf(random, UNITS, 80)
    const content = below(random, 8) === 0 ? gzipSync(text) : text
    const local = createLocal({ files: { '/text': content } })
    assert.deepEqual(await local.textFile('/text', 1 + below(random, 12)).collect(), linesOf(text))
  },
}

/** The splitter ends partitions at line ends, regardless of how its input is chunked. */
export const textCutting: FuzzTarget = {
  name: 'text-cutting',
  play(random) {
    const text = Buffer.from(textOf(random, UNITS, 200))
    const partitionBytes = 1 + below(random, 50)
    const cuts = (chunks: readonly Uint8Array[]): number[] => {
      const splitter = new Splitter({ format: 'lines', partitionBytes })
      let at = 0
      const found: number[] = []
      for (const { bytes, cut } of [...chunks.flatMap(chunk => splitter.push(chunk)), ...splitter.finish()]) {
        at += bytes.length
        if (cut) found.push(at)
      }
      return found
    }
    const found = cuts(inChunks(random, text))
    assert.deepEqual(found, text.length === 0 ? [] : cuts([text]))
    assert.equal(found.at(-1) ?? 0, text.length)
    for (const end of found.slice(0, -1)) assert.equal(text[end - 1], 0x0a)
  },
}
