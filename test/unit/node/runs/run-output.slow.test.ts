import { afterAll, beforeAll, expect, test } from 'vitest'
import { silentLogger } from '../../../../src/base/index.ts'
import { OutputWriter } from '../../../../src/node/jobs/runs/output-writer.ts'
import { readRunOutput } from '../../../../src/node/jobs/runs/run-output.ts'
import { RUN_OUTPUT } from '../../../../src/node/run-config.ts'
import { InProcessMesh } from '../../../support/cluster/in-process-mesh.ts'

let cluster: InProcessMesh
beforeAll(async () => {
  cluster = await InProcessMesh.start(1)
})
afterAll(() => cluster[Symbol.asyncDispose]())

const never = new AbortController().signal

test('a reader gets output once and in order, and the middle of oversized output is omitted', async () => {
  const files = cluster.peers[0].mesh.fs
  const runId = '000000000001/0'
  let hasEnded = false
  const reader = readRunOutput(runId, { files, hasEnded: async () => hasEnded }, { follow: true })
  const writer = new OutputWriter({ runId, attempt: 1 }, files, silentLogger)
  writer.write('stdout', 'one ')
  expect((await reader.next()).value).toEqual({ attempt: 1, stream: 'stdout', text: 'one ' })
  writer.write('stdout', 'two ')
  writer.write('stderr', 'x')
  writer.write('stdout', '🐋'.repeat(RUN_OUTPUT.segmentChars * RUN_OUTPUT.segmentsMax))
  writer.write('stdout', 'end')
  await writer.close(never)
  hasEnded = true
  const pieces = await Array.fromAsync(reader)
  expect(pieces.every(({ text }) => text.isWellFormed())).toBe(true)
  const shown = pieces.map(({ stream, text }) => (stream === 'stdout' ? text : `<${stream}>`)).join('')
  expect(shown.replaceAll(/(🐋)+/gu, '🐋')).toBe('two <stderr>🐋<omitted>🐋end')
  expect(await files.ls('/.jobs/000000000001-0')).toHaveLength(RUN_OUTPUT.segmentsMax)
})
