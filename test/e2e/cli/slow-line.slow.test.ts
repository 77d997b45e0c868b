import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { shoal } from '../../support/cli/cli-process.ts'

/** A job whose second `map`, in line 8, takes `rowMs` for each row. It waits for the clock, so any machine samples it. */
function slowJob({ rows, tasks, rowMs }: { rows: number; tasks: number; rowMs: number }): string {
  return `import { pbkdf2Sync } from 'node:crypto'
    function token(text) {
      for (const endMs = Date.now() + ${rowMs}; Date.now() < endMs; ) pbkdf2Sync(text, 'salt', 2000, 8, 'sha256')
      return text
    }
    export default mesh => mesh.range(0, ${rows}, 1, ${tasks})
      .map(id => 'user ' + id)
      .map(name => token(name))
      .reduce((a, b) => (a < b ? a : b), { speculation: false })`
}

const SHORT_TASKS = slowJob({ rows: 900, tasks: 90, rowMs: 10 })
/** The arithmetic in line 5 is hot enough to be inlined. Its source yields rows for 8 s on any machine. */
const INLINED = `export default mesh => mesh.range(0, 1, 1, 1)
  .mapPartitions(function* () {
    for (const endMs = Date.now() + 8000; Date.now() < endMs; ) for (let n = 0; n < 1000; n++) yield n
  })
  .map(n => { let x = n; for (let i = 0; i < 1000; i++) x = (x * 31 + i) % 1000003; return x })
  .sum({ speculation: false })`
/** Sampling begins in line 4 of the first task, or shortly before. */
const TWO_PHASES = `function spin(ms) { for (const endMs = Date.now() + ms; Date.now() < endMs; ) Buffer.alloc(100_000) }
  export default mesh => mesh.parallelize([1, 2, 3], 3)
    .map(n => { spin(3000); return n })
    .map(n => { spin(800); return n })
    .sum({ speculation: false })`
const SLOW_LINES = /slowest lines.*\n +stage 0: \d+ % in job\.ts:8\n +stage 0: \d+ % in job\.ts:2 \(token\)\n/

describe.each(['processes', 'threads'])('with workers that are %s', tasks => {
  const mesh = new CliMesh(`slow-line-${tasks}`)
  beforeAll(() => mesh.up('--peers', '1', '--workers', '1', '--tasks', tasks))
  afterAll(() => mesh[Symbol.asyncDispose]())

  async function reportOf(program: string, ...options: string[]): Promise<{ job: string; stderr: string }> {
    await writeFile(join(mesh.cwd, 'job.ts'), program)
    const { code, stderr } = await shoal(['run', ...options, 'job.ts'], { cwd: mesh.cwd })
    expect(code, stderr).toBe(0)
    return { job: (await mesh.run('job')).stdout, stderr }
  }

  test('shoal job names the slow line of many short tasks, also beside --profile', async () => {
    const { job, stderr } = await reportOf(SHORT_TASKS, '--profile', 'profiles')
    expect(job).toMatch(SLOW_LINES)
    expect(stderr).toMatch(/YOUR FUNCTION\n.* job\.ts:8\n/)
  })

  test('shoal job names the slow line of one task that never yields', async () => {
    // A thread can start its sampler only between slices of 1,024 rows.
    const size = tasks === 'processes' ? { rows: 1, rowMs: 8_000 } : { rows: 5_000, rowMs: 2 }
    expect((await reportOf(slowJob({ ...size, tasks: 1 }))).job).toMatch(
      /slowest lines.*\n +stage 0: \d+ % in job\.ts:8\n/,
    )
  })

  test('shoal job names a function that V8 has inlined', async () => {
    const { job } = await reportOf(INLINED)
    expect(job).toMatch(/slowest lines.*\n +stage 0: \d+ % in job\.ts:5\n/)
  })

  test('a short stage is not sampled', async () => {
    const { job } = await reportOf(slowJob({ rows: 2, tasks: 2, rowMs: 1 }))
    expect(job).toMatch(/done/)
    expect(job).not.toContain('slowest lines')
  })

  test("the end of one task does not blame that task's last operator", async () => {
    const { job } = await reportOf(TWO_PHASES)
    expect(job).toMatch(
      /slowest lines.*\n +stage 0: \d+ % in job\.ts:(?:1 \(spin\)\n +stage 0: \d+ % in job\.ts:)?3\n/,
    )
  })

  // It comes last, because the worker keeps the addon.
  test('a worker that has loaded a native addon is not sampled', async () => {
    const load = `process.getBuiltinModule('node:module').createRequire(${JSON.stringify(import.meta.url)})('zeromq')`
    const { job } = await reportOf(SHORT_TASKS.replace("'user ' + id", `typeof ${load} + id`))
    expect(job).toMatch(/done/)
    expect(job).not.toContain('slowest lines')
  })
})
