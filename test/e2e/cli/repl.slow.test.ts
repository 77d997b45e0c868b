import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import { commandEnvironment, PROGRAM, shoal } from '../../support/cli/cli-process.ts'
import { SESSION_STEPS } from '../../support/cli/session-cases.ts'
import { KEYS, TerminalSession } from '../../support/cli/terminal-session.ts'
import { useSharedCluster } from '../../support/cluster/use-shared-cluster.ts'
import { waitFor } from '../../support/wait-for.ts'

/** The REPL through a pseudo-terminal. */

const PROMPT = /shoal> $/

const cluster = useSharedCluster()
let cwd: string
let history: string
let env: Record<string, string>

beforeAll(() => {
  cwd = cluster().directory
  history = join(cwd, 'history')
  env = { ...cluster().env, SHOAL_HISTORY: history }
})

async function open(): Promise<TerminalSession> {
  const session = new TerminalSession(['repl'], { cwd, env })
  await session.expect(PROMPT)
  return session
}

test('the REPL accepts multi-line TypeScript and await, and sends typed functions to the workers', async () => {
  await using session = await open()
  session.type('const factor: number = 3')
  await session.expect(PROMPT)
  session.type('function scale(n: number): number {')
  await session.expect(/\| $/)
  session.type('  return n * factor')
  await session.expect(/\| $/)
  session.type('}')
  await session.expect(PROMPT)
  session.type('await mesh.range(5).map(n => scale(n)).collect()')
  await session.expect(/\[ 0, 3, 6, 9, 12 \]\s+shoal> $/)

  session.type('const factor = await Promise.resolve(10)')
  await session.expect(PROMPT)
  session.type('mesh.range(5).map((n: number) => scale(n)).sum()')
  await session.expect(/(?<!\d)100\s+shoal> $/)
})

test('the progress line does not overwrite task output', async () => {
  await using session = await open()
  session.type(
    'await mesh.range(0, 6, 1, 6).map(n => { for (const end = Date.now() + 300; Date.now() < end;); console.log(`saw ${n}`); return n }).sum()',
  )
  await session.expect(/6 tasks[^]*saw \d[^]*(?<!\d)15\s+shoal> $/)
  // The progress line saves and restores the cursor, so output in between would be overwritten.
  const drawn = session.written.split('\u001B7').slice(1)
  expect(drawn.length).toBeGreaterThan(1)
  for (const line of drawn) expect(line.split('\u001B8')[0]).not.toContain('saw')
})

test('evaluating a dataset prints its lineage, and errors are short and do not end the session', async () => {
  await using session = await open()
  session.type('const small = mesh.range(3, 30).filter(n => n % 2 === 0)')
  await session.expect(PROMPT)
  session.type('small')
  const described = await session.expect(PROMPT)
  expect(described).toMatch(
    /\(8\) filter at REPL1:1 \[1\]\s+\| +range at REPL1:1 \[0\]\s+this is a plan: an action runs it/,
  )

  session.type('await small.map(n => { throw new RangeError(`no ${n}`) }).count()')
  const failed = await session.expect(PROMPT)
  expect(failed).toMatch(/error TASK_FAILED: RangeError: no \d+, at REPL3:1:\d+/)
  expect(failed).toMatch(/on peer p[123], stage 0, partition \d, attempt \d/)
  session.type('let x = = 1')
  await session.expect(/error SYNTAX_ERROR: line 1: Expression expected\s+let x = = 1\s+\^\s+shoal> $/)
  session.type('missing.thing')
  await session.expect(/error: ReferenceError: missing is not defined\s+at REPL4:1:1\s+shoal> $/)
})

test('Ctrl-C interrupts a job, a pending promise or a busy loop, and returns to the prompt', async () => {
  await using session = await open()
  session.type('await mesh.range(0, 2, 1, 2).map(n => { while (true); return n }).sum({ name: "spinning" })')
  await session.expect(/spinning .*0 of 2 tasks, .*running/)
  // Typed ahead: it must wait, not run beside the job.
  session.type('"typed " + "ahead"')
  session.press(KEYS.ctrlC)
  await session.expect(/interrupted: .*cancelled: interrupted at the terminal[^]*'typed ahead'\s+shoal> $/)
  const mesh = await cluster().connect()
  await waitFor('the job to be listed as cancelled', async () => {
    const jobs = await mesh.jobs()
    return jobs.find(({ name }) => name === 'spinning')?.status === 'cancelled'
  })

  session.type('await new Promise(() => {})')
  await session.expect(/\n/)
  session.press(KEYS.ctrlC)
  await session.expect(/interrupted\s+shoal> $/)
  session.type('console.log("looping"); while (true) {}')
  await session.expect(/\nlooping\s/)
  session.press(KEYS.ctrlC)
  await session.expect(/interrupted\s+shoal> $/)
  session.type('await mesh.range(4).count()')
  await session.expect(/(?<!\d)4\s+shoal> $/)
})

test('a line that starts with a method call gets a hint to use .editor, which accepts it', async () => {
  await using session = await open()
  session.type('mesh.range(4)')
  await session.expect(PROMPT)
  session.type('  .map(n => n * 2)')
  await session.expect(/the line before has run already: .*\.editor[^]*shoal> $/)
  session.type('.editor')
  await session.expect(/Ctrl\+D to finish/)
  session.type('await mesh.range(4)')
  session.type('.map(n => n * 2).collect()')
  session.press(KEYS.ctrlD)
  await session.expect(/\[ 0, 2, 4, 6 \]\s+shoal> $/)
})

const CHAINS = [
  'const even = mesh.range(10)',
  '  // A comment does not end a chain.',
  '  .filter(n => n % 2 === 0)',
  '',
  '\t.map(n => n * 1000)',
  'await even.count()',
  '.fsck /',
  'await mesh',
  `  .sql('select 6 * 7 as answer')`,
  '  .first()',
  'await even',
  '  .sum()',
  '',
].join('\n')
const CHAIN_RESULTS = /(?<!\d)5\r?\n[^]*HEALTHY[^]*\{ answer: 42 \}\r?\n[^]*(?<!\d)20000\r?\n/

test.each([
  ['a marked paste', (session: TerminalSession) => session.paste(CHAINS)],
  ['a plain paste', (session: TerminalSession) => session.press(CHAINS.replaceAll('\n', '\r'))],
  ['a paste with CRLF', (session: TerminalSession) => session.press(CHAINS.replaceAll('\n', '\r\n'))],
])(
  'in %s, a line with a dot continues the one before, and each statement prints its value',
  async (_, send) => {
    await using session = await open()
    send(session)
    expect(await session.expect(CHAIN_RESULTS)).not.toMatch(/error|has run already|is a plan/)
  },
)

test('a paste may hold a query of several lines, and nothing runs after its .exit', async () => {
  await using session = await open()
  session.paste('.sql\nselect 6 * 7\n  as n;\nconst size = `a\n.b`\n\t.length\nsize * 1000\n')
  await session.expect(/(?<!\d)42\s[^]*\n4000\s+shoal> $/)
  session.paste(`.exit\nconsole.log('too ' + 'late')\n`)
  expect(await session.exitCode()).toBe(0)
  expect(session.written).not.toContain('too late')
})

test('a pipe continues chains too', async () => {
  const result = await shoal(['repl'], { cwd, env, input: CHAINS })
  expect(result).toMatchObject({ code: 0, stdout: expect.stringMatching(CHAIN_RESULTS), stderr: '' })
})

test('a pause in a marked paste does not end a chain, whose last line waits for Enter', async () => {
  await using session = await open()
  expect(session.written).toContain('\x1b[?2004h')
  session.press(`${KEYS.pasteStart}await mesh.range(4)\r`)
  // The pause is what is tested.
  await setTimeout(300)
  session.press(`${'  .map(n => n + 1)\r'.repeat(50)}  .sum()${KEYS.pasteEnd}`)
  await session.expect(/\.sum\(\)$/)
  session.press(KEYS.enter)
  await session.expect(/(?<!\d)206\s+shoal> $/)
  session.press(KEYS.ctrlD)
  expect(await session.exitCode()).toBe(0)
  await waitFor('the end of the paste mode', () => session.written.includes('\x1b[?2004l'))
})

test("Ctrl-C cancels a job of a pasted program's own connection, and drops the rest of the paste", async () => {
  await using session = await open()
  session.paste(
    'await using own = await connect()\nawait own.range(0, 1, 1, 1)\n  .map(n => { while (true); return n })\n  .sum({ name: "pasted" })\nconst later = 1\n',
  )
  await session.expect(/pasted .*0 of 1 task/)
  session.press(KEYS.ctrlC)
  await session.expect(/interrupted: .*cancelled: interrupted at the terminal[^]*shoal> $/)
  session.type('typeof later')
  await session.expect(/'undefined'\s+shoal> $/)
})

test('a DataFrame prints its columns, a cached RDD no false claim, and .help the reference', async () => {
  const input = [
    `mesh.parallelize([{ shop: 'Oslo', share: 0.5 }]).toDF()`,
    'const cached = mesh.range(3).cache()',
    'await cached.count()',
    'cached',
    '.help df.sample',
  ].join('\n')
  const { code, stdout, stderr } = await shoal(['repl'], { cwd, env, input })
  expect(code).toBe(0)
  expect(stdout).toMatch(/^column +type\nshop +VARCHAR\nshare +DOUBLE\n3\nDataFrame\.sample\n[^]*\/\/ → /)
  expect(stderr).toMatch(/range at REPL2[^]*this is a plan/)
})

test('Tab offers the methods of groups and the columns of a callback, and runs no job', async () => {
  const mesh = await cluster().connect()
  await mesh.fs.put('/tab/sales.csv', 'shop,cents\nOslo,250\n', { parents: true, overwrite: true })
  await using session = await open()
  session.paste(
    [
      'let jobs = 0; void mesh.onJobEvent(({ type }) => { if (type === "submitted") jobs++ })',
      `const sales = mesh.read.csv('/tab/sales.csv')`,
      'const squares = mesh.range(3).map(root => ({ root, square: root * root })).toDF()',
      'const hidden = (() => squares)()',
      `'rea' + 'dy'\n`,
    ].join('\n'),
  )
  await session.expect(/'ready'\s+shoal> $/)
  const completes = async (typed: string, completed: RegExp): Promise<void> => {
    session.press(typed + KEYS.tab)
    await session.expect(completed)
    session.press(KEYS.ctrlC)
    await session.expect(PROMPT)
  }
  await completes('mesh.read.parq', /read\.parquet$/)
  await completes(`sales.groupBy('shop').pi`, /\.pivot$/)
  await completes(`sales.select('shop').withC`, /\.withColumns$/)
  await completes('sales.where(e => e.ce', /e\.cents$/)
  await completes('squares.where(e => e.sq', /e\.square$/)
  session.type(`'jobs: ' + jobs`)
  await session.expect(/'jobs: 0'\s+shoal> $/)

  // Only an action tells the columns of rows that a function has made.
  session.type(`await hidden.count(); jobs = 0; 'coun' + 'ted'`)
  await session.expect(/'counted'\s+shoal> $/)
  await completes('hidden.where(e => e.sq', /e\.square$/)
  session.type('[jobs, await hidden.agg(e => ({ n: e.square.sum() })).first()]')
  await session.expect(/\[ 0, \{ n: 5 \} \]\s+shoal> $/)
  session.type('.help hidden.limit')
  await session.expect(/DataFrame\.limit[^]*Keeps the first[^]*shoal> $/)
  session.type('.help')
  await session.expect(/\.editor[^]*\.help +List the commands[^]*shoal> $/)
})

test('Tab completes members, methods of operator results, and paths in the mesh', async () => {
  const mesh = await cluster().connect()
  await mesh.fs.put('/books/whale.txt', 'Ishmael\n', { parents: true, overwrite: true })
  await using session = await open()
  session.press(`mesh.para${KEYS.tab}`)
  await session.expect(/mesh\.parallelize$/)
  session.press(`([3, 1, 2]).sortB${KEYS.tab}`)
  await session.expect(/\.sortBy$/)
  session.press(`(n => n).takeO${KEYS.tab}`)
  await session.expect(/\.takeOrdered$/)
  session.press(KEYS.ctrlC)
  await session.expect(PROMPT)
  session.press(`await mesh.textFile('/bo${KEYS.tab}`)
  await session.expect(/'\/books\/$/)
  session.press(KEYS.tab)
  await session.expect(/whale\.txt$/)
  session.type(`').collect()`)
  await session.expect(/\[ 'Ishmael' \]\s+shoal> $/)
})

test('Ctrl-D exits with 0, and the history is available in the next session', async () => {
  {
    await using session = await open()
    session.type('6 * 7 * 101')
    await session.expect(/\n4242\s+shoal> $/)
    session.press(KEYS.ctrlD)
    expect(await session.exitCode()).toBe(0)
  }
  expect(await readFile(history, 'utf8')).toMatch(/^6 \* 7 \* 101$/m)
  await using session = await open()
  session.press(KEYS.up)
  await session.expect(/6 \* 7 \* 101$/)
  session.press(KEYS.enter)
  await session.expect(/\n4242\s+shoal> $/)
})

test('piped input runs to its end, and an error in it sets the exit code to 1', async () => {
  const fine = await shoal(['repl'], {
    cwd,
    env,
    input: 'const words = mesh.parallelize(\n  ["b", "a"],\n)\nawait words.sortBy(w => w).collect()\n',
  })
  expect(fine).toMatchObject({ code: 0, stdout: "[ 'a', 'b' ]\n", stderr: '' })
  const wrong = await shoal(['repl'], { cwd, env, input: 'nope\n1 + 1\n' })
  expect(wrong).toMatchObject({ code: 1, stdout: '2\n' })
  expect(wrong.stderr).toMatch(/^error: ReferenceError: nope is not defined/)
})

test('--integers number makes counts numbers', async () => {
  const input = `await mesh.sql('select count(*) as n').first()\n`
  const result = await shoal(['repl', '--integers', 'number'], { cwd, env, input })
  expect(result).toMatchObject({ code: 0, stdout: '{ n: 1 }\n' })
})

test('input from a pipe runs dot commands, and explains other lines that begin with a dot', async () => {
  const fine = await shoal(['repl'], { cwd, env, input: '.status\n.fsck /\n.5 + 1\n' })
  expect(fine).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/leads in term[^]*HEALTHY[^]*\n1\.5\n$/),
  })
  const wrong = await shoal(['repl'], { cwd, env, input: '  .map(n => {\n1 + 1\n})\n' })
  expect(wrong).toMatchObject({ code: 1, stdout: '' })
  expect(wrong.stderr).toMatch(/no command \.map, only \.sql, .*end the line before/)
  const left = await shoal(['repl'], { cwd, env, input: '1\n.exit\n2\n' })
  expect(left).toMatchObject({ code: 0, stdout: '1\n', stderr: '' })
})

const BROKEN = `'be' + 'fore'\nfunction never() {\n  const s = = 1\n  console.log('in' + 'side')\n}\n`

test('a pipe is answered line by line, and a syntax error ends it although it stays open', async () => {
  const child = spawn(process.execPath, [PROGRAM, 'repl'], { cwd, env: commandEnvironment(env) })
  onTestFinished(() => void child.kill())
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', chunk => (output += String(chunk)))
  const closed = once(child, 'close')
  child.stdin.write('#!/usr/bin/env node\n6 * 7\n')
  await waitFor('the first answer', () => output === '42\n')
  child.stdin.write('-1\n')
  await waitFor('the second answer', () => output === '42\n-1\n')
  child.stdin.write(BROKEN)
  expect(await closed).toEqual([1, null])
  expect(output).toMatch(/'before'[^]*SYNTAX_ERROR: line 2[^]*no later line has run/)
  expect(output).not.toContain('inside')
})

test('a syntax error in a later line of a block is reported, and drops the rest of a paste', async () => {
  await using session = await open()
  for (const paste of [(text: string) => session.paste(text), (text: string) => session.press(text)]) {
    paste(BROKEN)
    await session.expect(/'before'[^]*SYNTAX_ERROR: line 2[^]*were dropped\s+shoal> $/)
  }
  session.type('if (false) {')
  await session.expect(/\| $/)
  session.type(`const s = 'open`)
  await session.expect(/SYNTAX_ERROR: line 2: Unterminated string[^]*shoal> $/)
  expect(session.written).not.toContain('inside')
})

test('lines that arrive together are split as in a file, and lines that are typed ahead are not joined', async () => {
  const input =
    'const total = 1\n  + 2\n  - 10\nconst st = { status: 7 }\n  .status\nconst both = Array\n(total, st)\nboth\n'
  expect(await shoal(['repl'], { cwd, env, input })).toMatchObject({ code: 0, stdout: '[ -7, 7 ]\n' })
  await using session = await open()
  session.paste(input)
  await session.expect(/\[ -7, 7 \]\s+shoal> $/)
  session.paste('await new Promise(() => {})\n')
  await session.expect(/\n/)
  session.type('1000 + 1')
  // The pause is what is tested.
  await setTimeout(500)
  session.type('-2000 - 2')
  session.press(KEYS.ctrlC)
  await session.expect(/\n1001\s[^]*\n-2002\s+shoal> $/)
})

test('.break, .help and .exit work in an unfinished statement', async () => {
  await using session = await open()
  for (const [start, command, shown] of [
    ['[1,', '.break', PROMPT],
    ['.sql', '.break', PROMPT],
    ['.sql\rselect', '.break', PROMPT],
    ['function a() {', '.help', /List the commands[^]*shoal> $/],
  ] as const) {
    session.type(start)
    await session.expect(start === '.sql' ? /sql> $/ : /\| $/)
    session.type(command)
    await session.expect(shown)
    session.type('6 * 7')
    await session.expect(/\n42\s+shoal> $/)
  }
  session.type('[1,')
  await session.expect(/\| $/)
  session.type('.exit')
  expect(await session.exitCode()).toBe(0)
})

test('Python that fails gets a hint with the TypeScript form; other input gets none', async () => {
  const cases: [line: string, hint?: string][] = [
    ['mesh.range(3).map(lambda x: x + 1)', '`x => x + 1`'],
    ['def f():', '`function f(x)'],
    ['from pyspark.sql import SparkSession', '`mesh` is already connected'],
    ['from operator import add', "`import { name } from 'module'`"],
    ['sc.textFile("/a")', 'mesh.textFile('],
    ['spark.sql("select 1")', 'mesh.sql('],
    ['const yes = True', '`true`'],
    ['await mesh.range(3).map(x => None).collect()', '`null`'],
    ['"lambda x: x" = = 2'],
    ['const options = { lambda: 1,, }'],
    ['const sc = mesh; sc.nope()'],
  ]
  await using session = await open()
  for (const [line, hint] of cases) {
    session.type(line)
    const error = await session.expect(/error[^]*shoal> $/)
    const shown = /^This looks like Python.*\s+.*docs\/from-spark\.md/m.exec(error)?.[0]
    expect(shown, line).toEqual(hint === undefined ? undefined : expect.stringContaining(hint))
  }
})

test("the user's names win over Node's, imports are checked, and edited modules are reloaded", async () => {
  await writeFile(join(cwd, 'package.json'), '{ "type": "commonjs" }')
  const input = SESSION_STEPS.map(([line, shown]) =>
    shown === undefined ? `${line}; void 0;\n` : `${line};\n`,
  )
  const { stdout, stderr } = await shoal(['repl'], { cwd, env, input: input.join('') })
  const shown = SESSION_STEPS.map(([, each]) => each)
  expect(stderr.split(/^(?=error|warning)/m)).toEqual(
    shown.filter(each => each instanceof RegExp).map(each => expect.stringMatching(each)),
  )
  expect(stdout.trimEnd().split('\n')).toEqual(shown.filter(each => typeof each === 'string'))
})
