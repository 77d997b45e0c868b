import { afterEach, expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

const warnings: string[] = []
const mesh = createLocal({ onWarning: warning => warnings.push(warning) })

afterEach(() => {
  mesh.files.clear()
  expect(warnings.splice(0)).toEqual([])
})

async function append(v: unknown): Promise<void> {
  const path = `/${crypto.randomUUID()}.jsonl`
  mesh.files.write(path, JSON.stringify({ v }))
  await mesh.read.json(path).saveAsTable('t', { mode: 'append', mergeSchema: true })
}

test.each([
  [5, true],
  [{ a: [5] }, { a: [true] }],
])('a column of %j warns of %j', async (first, second) => {
  await append(first)
  await append(second)
  expect(warnings.splice(0)).toEqual([expect.stringContaining('stored as 1 and 0')])
})

test('a column of empty objects becomes a struct as advised, which still takes them', async () => {
  await append({})
  const message = await append({ a: 'x' }).catch(String)
  await mesh.execute(`ALTER TABLE t ${/ALTER COLUMN.*/.exec(String(message))![0]}`)
  await append({ a: 'x' })
  await append({})
  await expect(mesh.execute(`insert into t values (map {'b': 'y'})`)).rejects.toThrow('does not fit')
  expect(await mesh.sql('from t order by v.a').collect()).toEqual(['x', null, null].map(a => ({ v: { a } })))
})
