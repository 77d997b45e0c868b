import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

const MIXED = ['a', 'b', 'c', 3, false]
const TEXTS = MIXED.map(String)
const files = { '/in.jsonl': MIXED.map(v => JSON.stringify({ v, inner: { v, word: 'w' } })).join('\n') }

test.each([
  ['a DataFrame', mesh => mesh.read.json('/in.jsonl').select('v'), TEXTS, true],
  ['a nested value', mesh => mesh.sql(`select t.inner.v from '/in.jsonl' t`), TEXTS, true],
  ['its neighbour', mesh => mesh.sql(`select t.inner.word as v from '/in.jsonl' t limit 1`), ['w'], false],
  ['declared JSON', mesh => mesh.read.json('/in.jsonl', { schema: { v: 'JSON' } }), MIXED, false],
  ['declared text', mesh => mesh.read.json('/in.jsonl', { schema: { v: 'VARCHAR' } }), TEXTS, false],
])(
  'a copy of mixed JSON warns if inference turns numbers into strings: %s',
  async (_, read, values, warns) => {
    const warnings: string[] = []
    await using mesh = createLocal({ files, onWarning: text => warnings.push(text) })
    await read(mesh).saveAsJsonLines('/out')
    expect(await mesh.jsonLines('/out').collect()).toEqual(values.map(v => ({ v })))
    expect(warnings).toEqual(warns ? [expect.stringMatching(/column "v" .* saved as strings/)] : [])
  },
)
