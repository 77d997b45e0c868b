import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { tempFolder } from '../../../support/temp-folder.ts'

/** Each case has a process of its own, because a failure aborts or hangs it. */
function run(program: string, ...given: string[]): object {
  const args = [join(import.meta.dirname, 'fixtures', program), ...given]
  return spawnSync(process.execPath, args, { encoding: 'utf8', timeout: 120_000, killSignal: 'SIGKILL' })
}

test.for([
  'opening',
  'running steps',
  'awaiting a statement',
  'reading rows',
  'in an endless function',
  'in an endless timer beside a statement',
  'in an endless promise beside a statement',
])('a process survives the termination of a thread that is %s', activity => {
  expect(run('ended-while-busy.ts', 'terminate', activity)).toMatchObject({
    status: 0,
    stdout: 'terminated\n',
    stderr: '',
  })
})

test.for([
  ['exit', 3, /^$/],
  ['exit in the function', 3, /^$/],
  ['throw', 1, /Error: uncaught/],
] as const)('a process ends during a statement with a function: %s', ([ending, status, stderr]) => {
  expect(run('ended-while-busy.ts', ending, 'calling a function')).toMatchObject({
    status,
    stdout: `exit listener: ${status}\n`,
    stderr: expect.stringMatching(stderr),
  })
})

test.for([
  ['exit in a listener', 4, /^$/],
  ['throw in a listener', 1, /SyntaxError/],
] as const)('an exit listener changes the code of such a process: %s', ([ending, status, stderr]) => {
  expect(run('ended-while-busy.ts', ending, 'calling a function')).toMatchObject({
    status,
    stderr: expect.stringMatching(stderr),
  })
})

test('a process exits while a worker thread of its peer is in an endless function', async () => {
  await using folder = await tempFolder('exit')
  expect(run('exiting-peer.ts', folder.path)).toMatchObject({ status: 3, stderr: '' })
})
