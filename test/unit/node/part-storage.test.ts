import { expect, test } from 'vitest'
import { asFileId, ShoalError } from '../../../src/base/index.ts'
import { storePart } from '../../../src/node/executor/results/part-files.ts'

const ID = asFileId('0'.repeat(32))

async function* chunks(): AsyncGenerator<Uint8Array> {
  yield Buffer.from('ab')
  yield Buffer.from('c')
}

async function textOf(source: AsyncIterable<Uint8Array>): Promise<string> {
  const all: Uint8Array[] = []
  for await (const chunk of source) all.push(chunk)
  return Buffer.concat(all).toString()
}

test('a part is written as an open file with a lease, unless it commits itself with a plain put', async () => {
  const seen: unknown[] = []
  const files = {
    writeStaged: () => Promise.reject(new Error('not asked')),
    writeOpen: async (path: string, source: AsyncIterable<Uint8Array>, options: object = {}) => {
      seen.push(['open', path, await textOf(source), options])
      return { fileId: ID, blockCount: 2, bytes: 3, degraded: 0, fullDisks: [] }
    },
    put: async (path: string, source: AsyncIterable<Uint8Array>, options: object = {}) => {
      seen.push(['put', path, await textOf(source), options])
      return { fileId: ID, partitions: 2, bytes: 3, index: 1 }
    },
  }
  const stored = { file: `${ID} 2`, bytes: 3 }
  expect(await storePart(files, { path: '/a', format: 'lines', commitsItself: false }, chunks())).toEqual(
    stored,
  )
  expect(await storePart(files, { path: '/b', format: 'csv', commitsItself: true }, chunks())).toEqual(stored)
  expect(seen).toEqual([
    ['open', '/a', 'abc', { format: 'lines', near: true, parents: true, leaseMs: 600_000 }],
    // No `parents`, so the directory of a finished job is not recreated.
    ['put', '/b', 'abc', { format: 'csv', near: true }],
  ])
})

test('a part that another attempt already stored counts as success, and other errors fail the task', async () => {
  const refusing = (code: 'ALREADY_EXISTS' | 'NOT_FOUND') => ({
    writeStaged: () => Promise.reject(new Error('not asked')),
    writeOpen: () => Promise.reject(new Error('not asked')),
    put: () => Promise.reject(new ShoalError(code, { path: '/b' })),
  })
  const part = { path: '/b', format: 'lines', commitsItself: true } as const
  expect(await storePart(refusing('ALREADY_EXISTS'), part, chunks())).toEqual({ file: '', bytes: 3 })
  await expect(storePart(refusing('NOT_FOUND'), part, chunks())).rejects.toMatchObject({ code: 'NOT_FOUND' })
})
