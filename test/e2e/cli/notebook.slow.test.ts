import { spawnSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { brokenClaims } from '../../../scripts/lecture/claims.ts'
import { KernelClient } from '../../../scripts/lecture/kernel-client.ts'
import { linkModules, localEnvironment, runInKernel } from '../../../scripts/lecture/run-notebook.ts'
import { KERNEL_SPEC } from '../../../src/cli/notebook/kernel-spec.ts'
import { begin, heldJob, kernelCommand, textOf } from '../../support/cli/notebook-cells.ts'
import { CliMesh, isShoal } from '../../support/cli/cli-mesh.ts'
import { PROGRAM } from '../../support/cli/cli-process.ts'
import { SESSION_STEPS } from '../../support/cli/session-cases.ts'
import { SNIPPET_CASES } from '../../support/cli/snippet-cases.ts'
import { waitFor } from '../../support/wait-for.ts'
import { runs } from '../../support/seeds.ts'

const place = new CliMesh('notebook')
const start = options =>
  KernelClient.start({ cwd: place.cwd, env: localEnvironment(), argv: kernelCommand(PROGRAM), ...options })
let kernel
let withoutMesh

const shows = async (code, client = kernel) => textOf(await client.run(code))
const ask = async (...request) => (await kernel.ended(kernel.send(...request))).reply
const order = ({ messages }) => messages.map(({ type, content }) => content.execution_state ?? type)
const typing = code => ({ code, cursor_pos: Array.from(code).length })
const newFile = () => join(place.cwd, randomUUID())

beforeAll(async () => {
  writeFileSync(join(place.cwd, 'package.json'), '{ "name": "shoal" }')
  await linkModules(place.cwd)
  kernel = await start()
  withoutMesh = [await shows('"mesh".length'), await shows('mesh.range(3)')]
  expect(await shows('!shoal up --peers 1 --workers 1 --no-http --dir .')).toContain('1 peer is ready')
})

afterAll(async () => {
  await kernel?.[Symbol.asyncDispose]()
  await place[Symbol.asyncDispose]()
})

describe('cells', () => {
  test('run without a mesh, and connect to it once it is started', async () => {
    expect(withoutMesh).toEqual(['4', expect.stringMatching(/^NOT_A_MESH: .*shoal up/)])
    expect(await shows('await mesh.range(5).sum()')).toBe('10')
  })

  test('send their outputs in order, between the busy and idle status messages', async () => {
    const cell = await kernel.run(
      'console.log(1); display(2); console.error(3); clear(); display(Promise.resolve(4)); 5',
    )
    expect(order(cell).join(' ')).toBe(
      'busy execute_input stream display_data stream clear_output display_data execute_result idle',
    )
    expect(textOf(cell)).toBe('1\n2\n3\n4\n5')
    expect((await kernel.run('')).reply.execution_count).toBe(cell.reply.execution_count + 1)
  })

  test('show nothing when they are silent, or end with a loop', async () => {
    const silent = kernel.send('execute_request', { code: 'console.log(1); 2', silent: true })
    expect(order(await kernel.ended(silent))).toEqual(['busy', 'idle'])
    expect(await shows('for (const x of [1]) [].push(x)')).toBe('')
  })

  test('accept the same syntax as the REPL', async () => {
    await kernel.run('const later = async value => value')
    for (const [claim, lines, value] of SNIPPET_CASES) {
      for (const line of lines.slice(0, -1)) await kernel.run(line)
      expect(await shows(lines.at(-1)), claim).toBe(inspect(value))
    }
    expect(await shows('import { RDD } from "shoal"\nmesh.range(1) instanceof RDD')).toBe('true')
  })

  test("prefer the user's names to Node's, check imports, and reload edited modules", async () => {
    for (const [line, shown = ''] of SESSION_STEPS)
      expect(await shows(line), line).toEqual(
        typeof shown === 'string' ? shown : expect.stringMatching(shown),
      )
  })

  test('are queued while info requests are still answered, and a failure aborts the queued cells', async () => {
    const gate = newFile()
    const first = await begin(kernel, `${heldJob(gate)}\nthrow null`)
    const second = kernel.send('execute_request', { code: '2' })
    expect(await ask('kernel_info_request')).toMatchObject({ language_info: { name: 'typescript' } })
    writeFileSync(gate, '')
    expect((await kernel.ended(first)).reply).toMatchObject({ status: 'error', evalue: 'null' })
    expect((await kernel.ended(second)).reply).toEqual({
      status: 'aborted',
      execution_count: first.reply.execution_count,
    })
    expect(order(second)).toEqual(['busy', 'idle'])
  })

  test('show output and errors that arrive after they have finished', async () => {
    const first = await kernel.run(
      'const go = Promise.withResolvers(); void go.promise.then(() => { console.log("late"); throw new Error("stray") })',
    )
    expect(await shows('go.resolve()')).toBe('')
    await kernel.until('the error', () => textOf(first).includes('stray'))
    expect(textOf(first)).toMatch(/^late\nError: stray/)
  })

  test('show the cell and line of an error thrown in a task', async () => {
    const { reply } = await kernel.run('function deep(x: any) {\n  return x.no.way\n}')
    const text = await shows('const one = mesh.range(0, 1, 1, 1).map(deep)\nawait one.collect()')
    expect(text).toMatch(/^TASK_FAILED: .*on peer p1, stage 0, partition 0/s)
    expect(text).toContain(`In[${reply.execution_count}], line 2:  return x.no.way`)
    expect(text).toContain(`In[${reply.execution_count + 1}], line 2:  await one.collect()`)
  })

  test('stream task output, and show a progress bar that is cleared at the end', async () => {
    const gate = newFile()
    const cell = await begin(kernel, heldJob(gate))
    const bars = () =>
      cell.messages
        .filter(({ content }) => content.transient?.display_id !== undefined)
        .map(({ content }) => content)
    expect(textOf(cell)).toMatch(/partition \d+ · p1\] begun/)
    await kernel.until('the bar to move', () =>
      bars()
        .slice(1)
        .some(({ data }) => /<progress.* of 12 tasks/.test(data['text/html'])),
    )
    writeFileSync(gate, '')
    expect(textOf(await kernel.ended(cell))).toMatch(/^66$/m)
    expect(bars().at(-1)).toMatchObject({ data: { 'text/html': '' }, transient: bars()[0].transient })
  })

  test.each([
    ['.status', /p1.*leader/],
    ['mesh', /p1.*leader/],
    ['const ran = mesh.range(3); await ran.count(); ran', /^This is a plan: showing it runs no job/],
    ['plot(await mesh.range(100).histogram(5))', /^a chart of 5 values$/],
    ['.help', /\.fsck.*plot/s],
    ['.help df.sample', /^DataFrame\.sample\n.*\/\/ → /s],
    ['.map(x => x)', /no command \.map/],
    ['console.table([{ a: 1, b: 2 }], ["b"])', /^b\n2$/],
    ['!echo é\n!exit 3\n!echo no', /^é\nCOMMAND_FAILED: `exit 3` ended with exit code 3$/],
    ['import "not-installed"', /!npm install not-installed/],
  ])('%j shows %s', async (code, pattern) => {
    expect(await shows(code)).toMatch(pattern)
  })

  test('show queries as tables', async () => {
    await kernel.run('mesh.registerTable("numbers", mesh.range(0, 60, 1, 1).map(n => ({ n })))')
    const cell = await kernel.run('mesh.sql("from numbers order by n")')
    expect(textOf(cell)).toMatch(/^ n\n 0\n.*\n49\nmore rows/s)
    expect(cell.messages.find(({ type }) => type === 'execute_result').content.data['text/html']).toContain(
      '<table>',
    )
    expect(await shows('.sql\nselect count(*) as many, 1.50 as "2026"\nfrom numbers;')).toBe(
      'many  2026\n  60  1.50',
    )
    expect(await shows('.sql from numbers where n < 0')).toBe('n\nno rows')
    expect(await shows('.tables')).toMatch(/^name +source +columns\nnumbers /)
    expect(await shows('.sql selec 1')).toMatch(/^SQL_INVALID/)
    const script = ".sql create view letters as select 'x' as s; select s::int from letters"
    expect(await shows(script)).toMatch(/took effect.*statement 1: created the view letters/s)
  })

  test('evaluate user_expressions without output, and report errors per expression', async () => {
    const user_expressions = {
      bad: 'null.x',
      sum: 'console.log(1), await given + 1',
      none: 'undefined',
      not: '!given',
    }
    const cell = await kernel.ended(
      kernel.send('execute_request', { code: 'const given = 2', user_expressions }),
    )
    expect(cell.reply).toMatchObject({
      status: 'ok',
      user_expressions: {
        bad: { status: 'error', ename: 'TypeError' },
        sum: { status: 'ok', data: { 'text/plain': '3' }, metadata: {} },
        not: { status: 'ok', data: { 'text/plain': 'false' } },
        none: { status: 'ok', data: { 'text/plain': 'undefined' } },
      },
    })
    expect(order(cell)).toEqual(['busy', 'execute_input', 'idle'])
  })

  test("keep their original column numbers in a task's stack trace", async () => {
    const code =
      'await 1; const failed = await mesh.range(1).map(x => x.no.way).collect().catch(e => e.stack)'
    const { reply } = await kernel.run(code)
    expect(await shows('console.log(failed)')).toContain(
      `In[${reply.execution_count}]:1:${code.indexOf('way') + 1}`,
    )
  })

  test('a malformed request gets an error reply', async () => {
    for (const type of ['execute_request', 'complete_request'])
      expect(await ask(type, { code: 5 })).toMatchObject({ status: 'error' })
  })
})

describe('an interrupt', () => {
  const BEGUN = 'console.log("begun");'
  const RARE = [
    ['a loop in a timer', `await new Promise(() => setTimeout(() => { ${BEGUN} for (;;); }))`],
    ['a loop that prints', `${BEGUN} for (let i = 0; ; i++) console.log(i)`],
    ['a loop of awaits', `${BEGUN} for (;;) await 1`],
    ['a loop behind a job', `await mesh.range(1).count(); ${BEGUN} for (;;);`],
    ['a regular expression', `${BEGUN} /(a+)+b/.test("a".repeat(99))`],
    ['a value that is never shown', `({ [Symbol.for("Jupyter.display")]() { ${BEGUN} for (;;); } })`],
    ['a command that ignores it', '!trap "" INT; echo begun; sleep 1000'],
  ]

  test.each([
    ['a job', heldJob(newFile())],
    ['a promise that never settles', `${BEGUN} await new Promise(() => {})`],
    ['a loop', `${BEGUN} for (;;);`],
    ['a loop behind an await', `await new Promise(resolve => setTimeout(resolve)); ${BEGUN} for (;;);`],
    ['a command', '!echo begun; sleep 1000'],
    ...RARE,
  ])('stops %s, and preserves variables', async (what, code) => {
    await kernel.run(`const kept = '${what}'`)
    const cell = await begin(kernel, code)
    expect(await kernel.heartbeat(what)).toBe(what)
    expect(await ask('interrupt_request', {}, 'control')).toEqual({ status: 'ok' })
    expect((await kernel.ended(cell)).reply.ename).toMatch(/CANCELLED$/)
    // The only worker is free again.
    expect(await shows('await mesh.range(1).map(() => kept).first()')).toBe(`'${what}'`)
  })

  test('can be sent as SIGINT, and the cell does not resume after its await', async () => {
    const cell = await begin(
      kernel,
      `let steps = 0; const door = Promise.withResolvers(); ${BEGUN} await door.promise; steps++`,
    )
    await ask('kernel_info_request')
    kernel.process.kill('SIGINT')
    await kernel.ended(cell)
    await kernel.run('door.resolve()')
    expect(await shows('steps')).toBe('0')
  })
})

describe('a child process', () => {
  beforeAll(async () => {
    writeFileSync(
      join(place.cwd, 'forked.cjs'),
      'console.log("é"); process.send(1, () => process.disconnect())',
    )
    await kernel.run(
      'import * as cp from "node:child_process"; import * as url from "node:url"; import { once } from "node:events"',
    )
  })

  test.each([
    ['cp.execSync("echo é", { stdio: "inherit" })', 'stdout'],
    ['cp.execSync("echo é >&2")', 'stderr'],
    ['cp.execFileSync("echo", ["é"], { stdio: "inherit", cwd: url.pathToFileURL("/") })', 'stdout'],
    ['const f = cp.fork("forked.cjs"); await Promise.all([once(f, "message"), once(f, "close")])', 'stdout'],
    [
      'const c = cp.spawn("echo", ["é"], { stdio: "inherit" }); c.stdout?.pipe(process.stdout); await once(c, "close")',
      'stdout',
    ],
    ['cp.spawnSync("echo", ["é"], { stdio: ["ignore", process.stderr] })', 'stderr'],
    ['await once(cp.spawn("echo", ["é"], { stdio: "inherit" }), "close")', 'stdout'],
    ['await once(cp.spawn("sh", ["-c", "echo é >&2"], { stdio: [0, 1, 2] }), "close")', 'stderr'],
  ])('started by %s writes to its cell', async (code, name) => {
    const cell = await kernel.run(`console.log(1); ${code}; display(2)`)
    expect(textOf(cell)).toBe('1\né\n2')
    expect(cell.messages.find(({ content }) => content.text?.includes('é')).content.name).toBe(name)
  })

  test.each([
    ['sh', ['-c', 'echo out; echo err >&2; exit 3'], {}],
    ['sh', ['-c', 'kill -9 $$'], {}],
    ['no-such-program', [], {}],
    ['pwd', [], { cwd: '/dev/null' }],
    ['cat', [], { input: 'é'.repeat(100_000) }],
    ['sleep', ['1000'], { timeout: 50, killSignal: 'SIGKILL' }],
    ['sh', ['-c', 'echo 12345; exec sleep 1000'], { maxBuffer: 3 }],
    ['echo', ['unlimited'], { maxBuffer: 0 }],
    ['/bin/sh', ['-c', 'echo $0 $A $HOME; pwd'], { env: { A: 'b=c' }, cwd: '/', argv0: 'named' }],
    ['sh', ['-c', 'echo a; echo b >&3'], { stdio: ['ignore', 'ignore', 'pipe', 'pipe'] }],
  ])('gives the same spawnSync result as in plain Node for %s %j', async (file, args, options) => {
    const given = [file, args, { ...options, encoding: 'utf8' }]
    const summary = ({ status, signal, output, error }) =>
      JSON.stringify([status, signal, output, error?.code])
    const code = `console.log((${String(summary)})(cp.spawnSync(...${JSON.stringify(given)})))`
    expect((await shows(code)).trim()).toBe(summary(spawnSync(...given)))
  })

  test('started by execSync has shown all its output when the call returns', async () => {
    const text = await shows('cp.execSync("seq 100000", { stdio: "inherit" }); console.log("end")')
    expect(text.trim().split('\n').slice(99_998)).toEqual(['99999', '100000', 'end'])
  })

  test("started by execSync can leave a background process, which survives another cell's interrupt", async () => {
    const gate = newFile()
    const command = `(while [ -d '${place.cwd}' ] && [ ! -e '${gate}' ]; do sleep 0.05; done; echo late) & echo early`
    const cell = await kernel.run(`void cp.execSync(${JSON.stringify(command)}, { stdio: "inherit" })`)
    expect(textOf(cell).trim()).toBe('early')
    const other = await begin(kernel, 'console.log("begun"); await new Promise(() => {})')
    await ask('interrupt_request', {}, 'control')
    await kernel.ended(other)
    writeFileSync(gate, '')
    await kernel.until('its output', () => textOf(cell).includes('late'))
  })

  const SLEEPER = JSON.stringify(`sh -c 'echo begun $$; exec sleep 1000'; true`)
  test.each([
    `cp.execSync(${SLEEPER}, { stdio: "inherit" })`,
    `await 1; cp.spawnSync(${SLEEPER}, { stdio: "inherit", shell: true })`,
    `await once(cp.spawn(${SLEEPER}, { stdio: "inherit", shell: true }), "close")`,
    `await new Promise(done => cp.exec(${SLEEPER}, done).stdout.on("data", console.log))`,
  ])('started by %s is killed by an interrupt, along with its children', async code => {
    const cell = await begin(kernel, `let wentOn = false; ${code}; wentOn = true`)
    const pid = /begun (\d+)/.exec(textOf(cell))[1]
    // An orphan stays a zombie if no init process reaps it.
    const isAlive = () =>
      /^\s*[^Z\s]/.test(spawnSync('ps', ['-o', 'stat=', '-p', pid], { encoding: 'utf8' }).stdout)
    expect(isAlive()).toBe(true)
    await ask('interrupt_request', {}, 'control')
    expect((await kernel.ended(cell)).reply.ename).toBe('CANCELLED')
    await waitFor('the end of the child', () => !isAlive())
    expect(await shows('wentOn + cp.execSync("echo .").toString().trim()')).toBe("'false.'")
  })
})

describe('completion', () => {
  test('completes paths in the mesh, and counts cursor positions in code points', async () => {
    await kernel.run('await mesh.fs.put("/🐟.txt", "a", { overwrite: true })')
    const reply = await waitFor('paths', async () => {
      const found = await ask('complete_request', typing('"🐳"; f("/🐟'))
      return found.matches.length > 0 && found
    })
    expect(reply).toMatchObject({ matches: ['/🐟.txt'], cursor_start: 8, cursor_end: 10 })
  })

  test('uses TypeScript types, and falls back to runtime property names', async () => {
    await kernel.run('const totals = 1; Object.assign(globalThis, { untyped: { secret: 1 } })')
    await kernel.run('const totals = mesh.range(3).map(x => [x, { total: x }] as const)')
    const offers = (code, names) =>
      expect
        .poll(async () => (await ask('complete_request', typing(code))).matches, { timeout: 90_000 })
        .toEqual(names)
    await offers('totals\n  .reduceByKey((a, b) => a.', ['total'])
    await offers('plot([], { ti', ['title'])
    await offers('untyped.se', ['secret'])
    await offers(`totals${'.map(f)'.repeat(60)} + untyped.se`, ['secret'])
    await kernel.run(`const untypedRows = mesh.sql('select 1 as one, 2 as two').toDF()`)
    await offers('untypedRows.where(e => e.', ['one', 'two'])
    await offers('untypedRows.select(e => ({ n: rowNumber().', ['over'])
    await offers('denseR', ['denseRank'])
    await offers('.sta', ['.status'])
    await expect
      .poll(async () => (await ask('inspect_request', typing('totals'))).data['text/plain'], {
        timeout: 90_000,
      })
      .toContain('const totals: RDD<')
  })
})

test.each(['1-lists', '3-map-and-reduce'])(
  'the lecture notebook %s gives the results that it claims',
  async name => {
    expect(brokenClaims(name, await runInKernel(name, kernel))).toEqual([])
  },
)

test('a kernel exits when its parent is killed, even in a busy loop', async () => {
  await using orphan = await start({ argv: ['sh', '-c', '"$@"; true', 'sh', ...KERNEL_SPEC.argv] })
  const pid = Number(await shows('process.pid', orphan))
  await begin(orphan, 'console.log("begun"); for (;;);')
  expect(isShoal(pid)).toBe(true)
  orphan.process.kill('SIGKILL')
  await waitFor('the end of the kernel', () => !isShoal(pid))
})

test('a restart request stops a kernel in a busy loop, and frees the workers of its job', async () => {
  await using other = await start()
  await begin(other, heldJob(newFile()).replace('await mesh', 'void mesh'))
  await begin(other, 'await 1; console.log("begun"); for (;;);')
  const shutdown = other.send('shutdown_request', { restart: true }, 'control')
  await other.exited
  expect(await waitFor('the reply', () => shutdown.reply)).toEqual({ status: 'ok', restart: true })
  expect(other.process.exitCode).toBe(0)
  expect(await shows('await mesh.range(5).sum()')).toBe('10')
})

test('a kernel reconnects to its mesh after down and up', async () => {
  await kernel.run('mesh')
  await kernel.run('!shoal down')
  expect(await shows('await mesh.range(5).sum()')).toMatch(/^UNREACHABLE/)
  await kernel.run('!shoal up --workers 1 --no-http')
  expect(await shows('await mesh.range(5).sum()')).toMatch(/^10$/m)
})

test('a cell survives the death of its peer and of the leader', async () => {
  await using five = new CliMesh('notebook-deaths')
  const rounds = [['attached', 'leader'], ['attached'], ['leader']]
  for (const dying of rounds.slice(0, runs(1, 3))) {
    await five.up('--peers', '5', '--workers', '1', '--no-http')
    const { members } = await five.json('status')
    const names = {
      leader: members.find(({ role }) => role === 'leader').name,
      attached: members.find(({ role }) => role !== 'leader').name,
    }
    await using client = await start({
      cwd: five.cwd,
      env: { ...localEnvironment(), SHOAL_PEER: names.attached },
    })
    const gate = newFile()
    const cell = await begin(client, heldJob(gate))
    for (const who of dying) five.kill(names[who])
    writeFileSync(gate, '')
    expect(textOf(await client.ended(cell)), dying.join()).toMatch(/^66$/m)
    expect(await shows('await mesh.range(5).sum()', client)).toMatch(/^10$/m)
  }
})
