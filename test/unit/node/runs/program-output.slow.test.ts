import { join } from 'node:path'
import { expect, test } from 'vitest'
import { runProgramProcess } from '../../../../src/node/jobs/runs/program-process.ts'
import { PackageFolder } from '../../../support/closure/package-folder.ts'

async function run(source: string) {
  using folder = new PackageFolder()
  folder.write('job.mjs', source)
  const { signal } = new AbortController()
  const output = { stdout: { chars: 0, tail: '' }, stderr: { chars: 0, tail: '' } }
  const end = await runProgramProcess({
    file: join(folder.directory, 'job.mjs'),
    args: [],
    cwd: folder.directory,
    variables: {},
    memoryBytes: 384 * 2 ** 20,
    timeoutMs: undefined,
    onOutput(stream, text) {
      output[stream].chars += text.length
      output[stream].tail = (output[stream].tail + text).slice(-9)
    },
    cancelled: signal,
    stopped: signal,
  })
  return { end, ...output }
}

const PRINT = `for (const log of [console.log, console.error]) { log('é'.repeat(2e6)); log('the last') }`

test('output before process.exit arrives, although a subprocess shares the pipes', async () => {
  const all = { chars: 2e6 + 10, tail: 'the last\n' }
  const ran = await run(`import { spawn } from 'node:child_process'
    import { once } from 'node:events'
    const script = 'process.stdout; process.stderr; process.send(1); setInterval(() => {}, 1000)'
    await once(spawn(process.execPath, ['-e', script], { stdio: ['ignore', 1, 2, 'ipc'] }), 'message')
    ${PRINT}
    process.exit(3)`)
  expect(ran).toMatchObject({ end: { exitCode: 3 }, stdout: all, stderr: all })
})

test('output before an uncaught error arrives, and so does the error', async () => {
  const ran = await run(`setTimeout(() => { ${PRINT}; throw new Error('uncaught') })`)
  expect(ran).toMatchObject({ end: { reason: 'uncaught' }, stdout: { chars: 2e6 + 10, tail: 'the last\n' } })
})

test('a loop may print more than its memory holds', async () => {
  const ran = await run(`for (let n = 0; n < 40_000; n++) console.log(Buffer.alloc(9_999, 'x').toString())`)
  expect(ran).toMatchObject({ end: { outcome: 'done' }, stdout: { chars: 4e8 } })
})
