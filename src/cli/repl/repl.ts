import { once } from 'node:events'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import repl, { type REPLServer } from 'node:repl'
import { orUndefined } from '../../base/fallbacks.ts'
import { hasCode, ShoalError } from '../../base/errors.ts'
import { transferEvents } from '../../base/process/transfers.ts'
import { connect, type Mesh } from '../../node/index.ts'
import { RDD } from '../../rdd/index.ts'
import { describeError, EXIT_FAILED } from '../terminal/error-report.ts'
import { Interrupted } from '../terminal/interrupt.ts'
import { JobBar } from '../job/job-bar.ts'
import { RunningJobs } from '../job/running-jobs.ts'
import { SkewWarnings } from '../job/skew-warnings.ts'
import { connectOptions, type Settings } from '../settings.ts'
import { forTerminal } from '../terminal/own-colors.ts'
import { colors, note, print, shown } from '../terminal/terminal.ts'
import { counted } from '../../base/units.ts'
import { complete, type Completions } from './completion.ts'
import { Evaluator, INTERRUPTED, prepare, type Prepared } from './evaluator.ts'
import { OPERATOR_COMMANDS, type OperatorCommand } from './operator-commands.ts'
import { pythonHint } from './python-hint.ts'
import { IncompleteSnippet } from './snippet-parser.ts'
import { hookModules } from './snippet-runtime.ts'
import { isQueryEnded, showQuery, showTables } from './sql-commands.ts'
import { warnOfMissingInterface } from '../../base/process/private-interfaces.ts'

type Done = (error: Error | null, value?: unknown) => void
type DotCommand = (signal: AbortSignal) => Promise<void>

interface Key {
  name?: string
  ctrl?: boolean
}

const MESH_HELP = `the mesh: make datasets with mesh.textFile(path), mesh.parallelize(data) or mesh.range(end);
files are at mesh.fs (ls, put, get, head, fsck, …); ask with mesh.jobs() and mesh.report(),
or type .sql, .tables, .status, .report, .fsck, .jobs or .job`

const PROMPT = 'shoal> '
const UNFINISHED = 'the input ends in the middle of a statement'

/** `shoal repl`. Ends with Ctrl-D, `.exit`, or the end of a piped input. */
export async function runRepl(
  { integers }: { integers?: 'bigint' | 'number' },
  settings: Settings,
): Promise<void> {
  await using mesh = await connect({
    ...connectOptions(settings),
    name: 'shoal repl',
    ...(integers && { integers }),
  })
  await new Session(mesh, settings).run()
}

class Session {
  readonly #mesh: Mesh
  readonly #settings: Settings
  readonly #isInteractive = process.stdin.isTTY === true && process.stdout.isTTY === true
  readonly #bar = new JobBar()
  readonly #skew = new SkewWarnings()
  readonly #jobs: RunningJobs
  readonly #evaluator = new Evaluator(process.stdin)
  #snippets = 0
  #isEvaluating = false
  /** True after a line of `.sql` alone. */
  #isQueryNext = false
  #commandAbort: AbortController | undefined
  #isCancelling = false
  #onIdle: () => void = () => {}
  #hasFailed = false

  constructor(mesh: Mesh, settings: Settings) {
    this.#mesh = mesh
    this.#settings = settings
    transferEvents.on('change', () => this.#bar.update())
    this.#jobs = new RunningJobs(mesh, event => {
      this.#bar.onEvent(event)
      this.#skew.onEvent(event)
    })
  }

  async run(): Promise<void> {
    Object.assign(globalThis, { mesh: this.#mesh })
    hookModules()
    if (this.#isInteractive) await this.#runInteractive()
    else await this.#readScript()
    if (this.#jobs.count > 0) await this.#jobs.cancelAll('the REPL was closed')
    this.#bar[Symbol.dispose]()
  }

  async #runInteractive(): Promise<void> {
    await this.#printBanner()
    const server: REPLServer = repl.start({
      prompt: PROMPT,
      useGlobal: true,
      ignoreUndefined: true,
      writer: value => forTerminal(shown(value)),
      eval: (source, _context, _file, done) =>
        this.#isQueryNext ? this.#onQueryInput(server, source, done) : this.#onInput(source, done),
      completer: (line: string, done: (error: Error | null, found: Completions) => void) => {
        void this.#complete(line, done)
      },
    })
    this.#addCommands(server)
    explainDots(server)
    this.#bufferKeys(server)
    this.#takeOverInterrupts(server)
    this.#catchUncaught(() => server.displayPrompt(true))
    await setUpHistory(server)
    await once(server, 'exit')
  }

  /** Adds `.status`, `.sql` and the like. */
  #addCommands(server: REPLServer): void {
    const start = (command: DotCommand): void =>
      void this.#runExclusive(
        () => this.#runCommand(command),
        () => server.displayPrompt(),
      )
    for (const [name, { help, run }] of Object.entries(OPERATOR_COMMANDS)) {
      const action = (argument: string): void =>
        start(async signal => note(await run(this.#mesh, argument.trim(), signal)))
      server.defineCommand(name, { help, action })
    }
    server.defineCommand('tables', {
      help: 'The stored and registered tables, with their columns',
      action: () => start(signal => showTables(this.#mesh, signal)),
    })
    server.defineCommand('sql', {
      help: `Run SQL: .sql select * from '/sales.csv'; alone, it takes lines up to a semicolon`,
      action: text => {
        this.#expectQuery(server, text.trim() === '')
        if (this.#isQueryNext) server.displayPrompt()
        else start(signal => showQuery(this.#mesh, text, signal))
      },
    })
  }

  #expectQuery(server: REPLServer, isNext: boolean): void {
    this.#isQueryNext = isNext
    server.setPrompt(isNext ? 'sql> ' : PROMPT)
  }

  /** Runs a command, and reports errors instead of throwing them. Ctrl-C cancels it. */
  async #runCommand(command: DotCommand): Promise<void> {
    this.#commandAbort = new AbortController()
    try {
      await command(this.#commandAbort.signal)
    } catch (error) {
      this.#hasFailed = true
      if (this.#commandAbort.signal.aborted) note('interrupted')
      else this.#report(error)
    }
    this.#commandAbort = undefined
  }

  /** Runs piped input to its end, and prints results only. Errors do not end it, but make the exit code 1. */
  async #readScript(): Promise<void> {
    this.#catchUncaught(() => {})
    process.on('SIGINT', () => this.#interrupt())
    let source = ''
    for await (const line of createInterface({ input: process.stdin })) {
      source += `${line}\n`
      if (await this.#runPiped(source)) source = ''
    }
    if (source.trim() !== '')
      this.#report(new ShoalError('SYNTAX_ERROR', { file: 'input', reason: UNFINISHED }, UNFINISHED))
    if (this.#hasFailed) process.exitCode = EXIT_FAILED
  }

  /** @returns false when the statement needs more lines */
  async #runPiped(source: string): Promise<boolean> {
    const query = /^\s*\.sql(?=\s)[ \t]*([^]*)/.exec(source)?.[1]
    const [, name, argument = ''] = /^\s*\.([a-z]\w*)(.*)/i.exec(source) ?? []
    if (query !== undefined) {
      if (query.startsWith('\n') && !isQueryEnded(query)) return false
      await this.#runCommand(signal => showQuery(this.#mesh, query.trim(), signal))
    } else if (source.trim() === '.tables') {
      await this.#runCommand(signal => showTables(this.#mesh, signal))
    } else if (name !== undefined) {
      await this.#runCommand(async signal =>
        print(await pipedCommand(name).run(this.#mesh, argument.trim(), signal)),
      )
    } else {
      const prepared = this.#prepare(source)
      if (prepared === 'incomplete') return false
      const value = prepared === undefined ? undefined : await this.#evaluate(prepared, source)
      if (value !== undefined) print(shown(value))
    }
    return true
  }

  /**
   * Buffers keystrokes while a line runs, as Node's own REPL does. Otherwise pasted lines would run concurrently and
   * overwrite the progress bar.
   */
  #bufferKeys(server: REPLServer): void {
    const usual: unknown = Reflect.get(server, '_ttyWrite')
    if (typeof usual !== 'function')
      return warnOfMissingInterface('_ttyWrite', 'pasted lines may run concurrently')
    const waiting: [text: unknown, key: Key | undefined][] = []
    this.#onIdle = () => {
      while (waiting.length > 0 && !this.#isEvaluating) Reflect.apply(usual, server, waiting.shift()!)
    }
    const hold = (text: unknown, key?: Key): void => {
      if (this.#isEvaluating && !(key?.ctrl === true && key.name === 'c')) waiting.push([text, key])
      else Reflect.apply(usual, server, [text, key])
    }
    Reflect.set(server, '_ttyWrite', hold)
  }

  async #complete(line: string, done: (error: Error | null, found: Completions) => void): Promise<void> {
    done(null, await complete(line, this.#mesh))
  }

  async #printBanner(): Promise<void> {
    const { name, leader, members, version } = await this.#mesh.status()
    const up = members.filter(({ state }) => state === 'up').length
    const leading = members.find(({ peerId }) => peerId === leader)?.name
    const who = leading === undefined ? 'no leader: jobs wait' : `${leading} leads`
    const { bold, dim, cyan } = colors
    note(`${bold(`shoal ${version}`)}, attached to ${bold(name)} of ${counted(up, 'peer')} (${who})`)
    note(dim(`try ${cyan('await mesh.range(100).filter(x => x % 7 === 0).collect()')}`))
    note(dim('Ctrl-C cancels a job, Ctrl-D leaves, Tab completes, .editor takes several lines'))
  }

  #onInput(source: string, done: Done): void {
    const prepared = source.trim() === '' ? undefined : this.#prepare(source)
    // Called at once, because node:repl opens the next line before anything else happens.
    if (prepared === 'incomplete') done(new repl.Recoverable(new SyntaxError(prepared)))
    else if (prepared === undefined) done(null)
    else void this.#runExclusive(() => this.#evaluate(prepared, source), done)
  }

  #onQueryInput(server: REPLServer, lines: string, done: Done): void {
    if (!isQueryEnded(lines)) return done(new repl.Recoverable(new SyntaxError('incomplete')))
    this.#expectQuery(server, false)
    void this.#runExclusive(() => this.#runCommand(signal => showQuery(this.#mesh, lines, signal)), done)
  }

  async #runExclusive(work: () => Promise<unknown>, done: Done): Promise<void> {
    this.#isEvaluating = true
    const value = await work()
    this.#isEvaluating = false
    done(null, value)
    this.#onIdle()
  }

  /** Compiles a line. It reports errors instead of throwing them. @returns undefined when there is nothing to run */
  #prepare(source: string): Prepared | 'incomplete' | undefined {
    try {
      const prepared = prepare(source, `REPL${this.#snippets + 1}`)
      this.#snippets++
      return prepared
    } catch (error) {
      if (error instanceof IncompleteSnippet) return 'incomplete'
      this.#report(error, source)
      return undefined
    }
  }

  /**
   * Runs a line, and reports errors instead of throwing them.
   * @returns undefined when there is nothing more to show
   */
  async #evaluate(prepared: Prepared, source: string): Promise<unknown> {
    try {
      const value = await this.#evaluator.run(prepared)
      if (value === INTERRUPTED) note('interrupted')
      else if (value instanceof RDD) note(await describeRdd(value))
      else if (value === this.#mesh) note(MESH_HELP)
      else return value
    } catch (error) {
      this.#report(error, source)
    }
    return undefined
  }

  #report(error: unknown, source = ''): void {
    this.#hasFailed = true
    this.#bar[Symbol.dispose]()
    const isCancelled = hasCode(error, 'JOB_CANCELLED') || hasCode(error, 'CANCELLED')
    if (isCancelled && this.#isInteractive) note(`interrupted: ${error.message}`)
    else note(describeError(error, this.#settings))
    const hint = pythonHint(source, error)
    if (hint !== undefined) note(hint)
  }

  /** Ctrl-C interrupts the running line. With nothing running it clears the input, as usual. */
  #takeOverInterrupts(server: REPLServer): void {
    const usual = server.listeners('SIGINT')
    server.removeAllListeners('SIGINT')
    const onInterrupt = (): void => {
      this.#expectQuery(server, false)
      if (this.#commandAbort !== undefined || this.#evaluator.isBusy) this.#interrupt()
      else for (const listener of usual) Reflect.apply(listener, server, [])
    }
    server.on('SIGINT', onInterrupt)
    // The signal comes from `kill`, or while the terminal is not in raw mode.
    process.on('SIGINT', onInterrupt)
  }

  /** The first Ctrl-C cancels the running jobs and lets them report. The second stops waiting for them. */
  #interrupt(): void {
    if (this.#commandAbort !== undefined) return this.#commandAbort.abort(new Interrupted())
    const atOnce = this.#isCancelling || this.#jobs.count === 0
    this.#evaluator.interrupt({ atOnce })
    if (!atOnce) void this.#cancelJobs()
  }

  async #cancelJobs(): Promise<void> {
    this.#isCancelling = true
    const failure = await this.#jobs.cancelAll('interrupted at the terminal')
    this.#isCancelling = false
    if (failure !== undefined) note(`the leader could not be notified: ${failure}`)
  }

  /** Reports uncaught exceptions and unhandled rejections, which must not end the session. */
  #catchUncaught(after: () => void): void {
    const report = (error: unknown): void => {
      note('')
      this.#report(error)
      after()
    }
    process.removeAllListeners('uncaughtException')
    process.on('uncaughtException', report)
    process.on('unhandledRejection', report)
  }
}

/** @throws SYNTAX_ERROR for a command that needs a terminal, and for a chain whose line begins with the dot */
function pipedCommand(name: string): OperatorCommand {
  if (Object.hasOwn(OPERATOR_COMMANDS, name)) return OPERATOR_COMMANDS[name]!
  const names = ['sql', 'tables', ...Object.keys(OPERATOR_COMMANDS)].join(', .')
  const reason = `piped input has no command .${name}, only .${names}; to continue a chain, end the line before with the dot`
  throw new ShoalError('SYNTAX_ERROR', { file: 'input', reason }, reason)
}

/** Explains a line that begins with a dot. Chains are often written so, but the line before has run already. */
function explainDots(server: REPLServer): void {
  const action = (): void => {
    note('the line before has run already: end it with the dot, or type .editor before you paste')
    server.displayPrompt()
  }
  const commands = new Proxy(server.commands, {
    get: (known, name) => Reflect.get(known, name) ?? (/^\w+\(/.test(String(name)) ? { action } : undefined),
  })
  Reflect.set(server, 'commands', commands)
}

/** An RDD's lineage, with a hint to call an action. */
async function describeRdd(rdd: RDD<unknown>): Promise<string> {
  const { dim, cyan } = colors
  const ask = `nothing has run: call an action, such as ${cyan('.take(5)')}, ${cyan('.count()')} or ${cyan('.collect()')}`
  try {
    return `${await rdd.toDebugString()}\n${dim(ask)}`
  } catch (error) {
    return `${describeError(error)}\n${dim(ask)}`
  }
}

/** Undefined for a user without a home directory, as in some containers. */
function historyAtHome(): string | undefined {
  return orUndefined(() => join(homedir(), '.shoal_history'))
}

/** Keeps the history in ~/.shoal_history, or in the file that SHOAL_HISTORY names. The REPL works without one. */
async function setUpHistory(server: REPLServer): Promise<void> {
  const filePath = process.env['SHOAL_HISTORY'] ?? historyAtHome()
  if (filePath === undefined) return
  const { promise, resolve } = Promise.withResolvers<Error | null>()
  server.setupHistory({ filePath, onHistoryFileLoaded: error => resolve(error) })
  const error = await promise
  if (error !== null) note(`the history cannot be saved: ${error.message}`)
}
