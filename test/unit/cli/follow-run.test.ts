import { expect, onTestFinished, test, vi } from 'vitest'
import { bodyOf, ShoalError } from '../../../src/base/index.ts'
import { followRun, type ListedRun } from '../../../src/cli/job/follow-run.ts'
import type { RunOutput } from '../../../src/node/control.ts'
import { readRunOutput } from '../../../src/node/jobs/runs/run-output.ts'
import { RUN_OUTPUT } from '../../../src/node/run-config.ts'
import { attemptOn, listedRun, RUN_ID } from '../../support/cli/listed-runs.ts'

const { signal } = new AbortController()

async function follow(run: ListedRun, pieces: RunOutput[] = [], json = false) {
  const lines: string[] = []
  const spies = (['stdout', 'stderr'] as const).map(name =>
    vi.spyOn(process[name], 'write').mockImplementation(text => lines.push(`${name}: ${String(text)}`) > 0),
  )
  const mesh = {
    jobs: async () => [run],
    status: vi.fn().mockResolvedValue({ members: [{ peerId: 'b', name: 'p2' }] }),
    async *runOutput() {
      yield* pieces
    },
  }
  try {
    return { code: await followRun(mesh, RUN_ID, { json }, signal), lines }
  } finally {
    for (const spy of spies) spy.mockRestore()
  }
}

test('stdout and stderr of a run are forwarded, with a restart notice between attempts', async () => {
  const lost = attemptOn('a', { outcome: 'lost', reason: 'its peer went down' })
  const followed = await follow(listedRun('done', [lost, attemptOn('b', { outcome: 'done', exitCode: 0 })]), [
    { attempt: 1, stream: 'stdout', text: 'one\n' },
    { attempt: 2, stream: 'stderr', text: 'two\n' },
  ])
  expect(followed).toEqual({
    code: 0,
    lines: [
      'stdout: one\n',
      `stderr: attempt 1 of run ${RUN_ID} was interrupted: its peer went down\n`,
      `stderr: attempt 2 of run ${RUN_ID} starts from the top, on p2\n`,
      'stderr: two\n',
    ],
  })
})

test.each([
  ['failed', { outcome: 'failed', exitCode: 7 }, 7, 'failed'],
  ['failed', { outcome: 'failed' }, 1, 'failed'],
  ['failed', { outcome: 'lost' }, 1, 'failed'],
  ['cancelled', { outcome: 'cancelled', exitCode: 0 }, 1, 'was cancelled'],
] as const)('a run that is %s with %o gives the exit code %i', async (status, end, code, ending) => {
  expect(await follow(listedRun(status, [attemptOn('a', end)], 'why'))).toEqual({
    code,
    lines: [`stderr: run ${RUN_ID} ${ending}: why\n`],
  })
})

test('with --json, stdout has a line for each output chunk, then one for the run', async () => {
  const run = listedRun('done', [attemptOn('a', { outcome: 'done' })])
  const piece = { attempt: 1, stream: 'stderr', text: 'one\n' } as const
  expect((await follow(run, [piece], true)).lines).toEqual(
    [piece, run].map(each => `stdout: ${JSON.stringify(each)}\n`),
  )
})

/** Each round stores one more line, or fails with the given error. The last round ends the run. */
function outputAcross(rounds: (ShoalError | undefined)[], limits = {}): Promise<RunOutput[]> {
  const before = { ...RUN_OUTPUT }
  Object.assign(RUN_OUTPUT, { everyMs: 1, ...limits })
  onTestFinished(() => void Object.assign(RUN_OUTPUT, before))
  const pieces: string[][] = []
  const bytes = (): Buffer => Buffer.from(JSON.stringify(pieces))
  const files = {
    ls: vi.fn().mockImplementation(async () => [{ name: '1-0', path: '/1-0', sizeBytes: bytes().length }]),
    get: vi.fn().mockImplementation(() => bodyOf(bytes())),
  }
  const hasEnded = async (): Promise<boolean> => {
    const error = rounds.shift()
    if (error !== undefined) throw error
    pieces.push(['stdout', String(pieces.length)])
    return rounds.length === 0
  }
  return Array.fromAsync(readRunOutput(RUN_ID, { files, hasEnded }, { follow: true }))
}

const UNKNOWN = new ShoalError('JOB_UNKNOWN', { job: RUN_ID })
const BUSY = new ShoalError('BUSY', { what: 'requests', limit: 1 })

test('the output reader resumes after an outage without repeating output', async () => {
  const pieces = await outputAcross([BUSY, undefined, BUSY, UNKNOWN, undefined, undefined])
  expect(pieces.map(({ text }) => text)).toEqual(['0', '1', '2'])
})

test('the output reader fails for an unknown run', async () => {
  await expect(outputAcross([UNKNOWN, undefined])).rejects.toBe(UNKNOWN)
})

test('the output reader fails after a long outage', async () => {
  await expect(outputAcross([undefined, BUSY, BUSY, undefined], { outageMs: 0 })).rejects.toBe(BUSY)
})
