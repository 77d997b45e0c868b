import { once } from 'node:events'
import repl, { type REPLServer } from 'node:repl'
import { hasCode, ShoalError } from '../../base/errors.ts'
import { transferEvents } from '../../base/process/transfers.ts'
import { connect, type Mesh } from '../../node/index.ts'
import { describeError, EXIT_FAILED } from '../terminal/error-report.ts'
import { Interrupted } from '../terminal/interrupt.ts'
import { JobBar } from '../job/job-bar.ts'
import { watchMeshes } from '../job/job-library.ts'
import { RunningJobs } from '../job/running-jobs.ts'
import { SkewWarnings } from '../job/skew-warnings.ts'
import { connectOptions, type Settings } from '../settings.ts'
import { forTerminal } from '../terminal/own-colors.ts'
import { colors, note, print, shown } from '../terminal/terminal.ts'
import { counted } from '../../base/units.ts'
import { complete, type Completions } from './assist/completion.ts'
import { helpOn } from './assist/help.ts'
import { printerOf } from './described.ts'
import { Evaluator, INTERRUPTED, prepare, type Prepared } from './evaluator.ts'
import { escapeOf } from './input/continuation.ts'
import { explainDots } from './input/explain-dots.ts'
import { setUpHistory } from './input/history.ts'
import { KeyQueue } from './input/key-queue.ts'
import { PipedLines } from './input/piped-lines.ts'
import { OPERATOR_COMMANDS } from './operator-commands.ts'
import { pythonHint } from './python-hint.ts'
import { IncompleteSnippet } from './snippet-parser.ts'
import { disposeResources, hookModules, importLibrary } from './snippet-runtime.ts'
import { isQueryEnded, showQuery, showTables } from './sql-commands.ts'

type Done = (error: Error | null, value?: unknown) => void
type DotCommand = (signal: AbortSignal) => Promise<void>

const PIPED_COMMANDS = ['sql', 'tables', 'help', 'exit', ...Object.keys(OPERATOR_COMMANDS)]
/** Those of Node's REPL. A pipe refuses them, instead of taking them for the rest of a chain. */
const TERMINAL_COMMANDS = ['break', 'clear', 'editor', 'load', 'save']
const HELP = 'List the commands, or explain a function or method: .help df.sample'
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
  /** One for each mesh, since pasted programs connect by themselves. */
  readonly #jobs: RunningJobs[] = []
  readonly #evaluator = new Evaluator(process.stdin)
  #snippets = 0
  #isEvaluating = false
  /** True after a line of `.sql` alone. */
  #isQueryNext = false
  #commandAbort: AbortController | undefined
  #isCancelling = false
  #keys: KeyQueue | undefined
  #hasFailed = false

  constructor(mesh: Mesh, settings: Settings) {
    this.#mesh = mesh
    this.#settings = settings
    transferEvents.on('change', () => this.#bar.update())
    this.#watch(mesh)
    watchMeshes(connectOptions(settings), other => this.#watch(other))
  }

  async run(): Promise<void> {
    importLibrary()
    Object.assign(globalThis, { mesh: this.#mesh })
    hookModules()
    if (this.#isInteractive) await this.#runInteractive()
    else await this.#readScript()
    await this.#cancelAll('the REPL was closed')
    this.#bar[Symbol.dispose]()
    await disposeResources()
  }

  #watch(mesh: Mesh): void {
    const jobs = new RunningJobs(mesh, event => {
      this.#bar.onEvent(event)
      this.#skew.onEvent(event)
    })
    this.#jobs.push(jobs)
  }

  /** @returns an error message if the leader could not be notified */
  async #cancelAll(reason: string): Promise<string | undefined> {
    const failures = await Promise.all(this.#jobs.map(jobs => jobs.cancelAll(reason)))
    return failures.find(failure => failure !== undefined)
  }

  async #runInteractive(): Promise<void> {
    await this.#printBanner()
    const server: REPLServer = repl.start({
      prompt: PROMPT,
      useGlobal: true,
      ignoreUndefined: true,
      writer: value => forTerminal(shown(value)),
      // node:repl separates the lines of a statement with carriage returns.
      eval: (source, _context, _file, done) => this.#onLines(server, source.replaceAll(/\r\n?/g, '\n'), done),
      completer: (line: string, done: (error: Error | null, found: Completions) => void) => {
        void this.#complete(line, done)
      },
    })
    this.#addCommands(server)
    explainDots(server, () => this.#dropRest())
    this.#keys = new KeyQueue(server, () => this.#isEvaluating)
    this.#keys.start()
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
    server.defineCommand('exit', {
      help: 'Exit the REPL',
      action: () => {
        // Closing waits for the history file, and the rest of a paste must not run meanwhile.
        this.#keys?.stop()
        server.close()
      },
    })
    for (const name of ['break', 'clear']) {
      const action = (): void => {
        this.#expectQuery(server, false)
        server.clearBufferedCommand()
        server.displayPrompt()
      }
      server.defineCommand(name, { help: 'Discard the unfinished statement', action })
    }
    const listCommands = server.commands['help']?.action
    server.defineCommand('help', {
      help: HELP,
      action: subject =>
        subject.trim() === '' ? listCommands?.call(server, '') : start(async () => print(helpOn(subject))),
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

  /**
   * Runs piped input, and prints results only. Errors make the exit code 1. Only a syntax error ends the input, because
   * the next lines may be the inside of the broken statement.
   */
  async #readScript(): Promise<void> {
    this.#catchUncaught(() => {})
    process.on('SIGINT', () => this.#interrupt())
    let source = ''
    const lines = new PipedLines(process.stdin, name =>
      [PIPED_COMMANDS, TERMINAL_COMMANDS].flat().includes(name),
    )
    for (let line = await lines.next(); line !== undefined; line = await lines.next()) {
      source += line
      const isCode = !/^\s*(?:\.[a-z]|$)/i.test(source)
      if (isCode && (await lines.isContinued(source))) continue
      const outcome = await this.#runPiped(source)
      if (outcome !== 'incomplete') source = ''
      if (outcome === 'invalid') note('the input ends at this error: no later line has run')
      if (outcome === 'invalid' || outcome === 'exit') break
    }
    // The writer may keep the pipe open.
    process.stdin.destroy()
    if (source.trim() !== '')
      this.#report(new ShoalError('SYNTAX_ERROR', { file: 'input', reason: UNFINISHED }, UNFINISHED))
    if (this.#hasFailed) process.exitCode = EXIT_FAILED
  }

  async #runPiped(source: string): Promise<'done' | 'incomplete' | 'invalid' | 'exit'> {
    const query = /^\s*\.sql(?=\s)[ \t]*([^]*)/.exec(source)?.[1]
    const [, name, argument = ''] = /^\s*\.([a-z]\w*)(.*)/i.exec(source) ?? []
    if (query !== undefined) {
      if (query.startsWith('\n') && !isQueryEnded(query)) return 'incomplete'
      await this.#runCommand(signal => showQuery(this.#mesh, query.trim(), signal))
    } else if (source.trim() === '.tables') {
      await this.#runCommand(signal => showTables(this.#mesh, signal))
    } else if (name === 'exit' && argument.trim() === '') {
      return 'exit'
    } else if (name !== undefined) {
      await this.#runCommand(async signal =>
        print(await pipedOutput(name, argument.trim(), this.#mesh, signal)),
      )
      if (name !== 'help' && !Object.hasOwn(OPERATOR_COMMANDS, name)) return 'invalid'
    } else {
      const prepared = this.#prepare(source)
      if (prepared === 'incomplete' || prepared === 'invalid') return prepared
      const value = await this.#evaluate(prepared, source)
      if (value !== undefined) print(shown(value))
    }
    return 'done'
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
    note(dim('Ctrl-C cancels a job, Ctrl-D leaves, Tab completes, .help df.sample explains a method'))
  }

  #onLines(server: REPLServer, source: string, done: Done): void {
    const escape = escapeOf(source, this.#isQueryNext)
    if (escape === undefined)
      return this.#isQueryNext ? this.#onQueryInput(server, source, done) : this.#onInput(source, done)
    // node:repl looks for a command in the first line only.
    this.#dropRest()
    this.#expectQuery(server, false)
    server.commands[escape.name]?.action.call(server, escape.argument)
  }

  #onInput(source: string, done: Done): void {
    if (source.trim() === '') return done(null)
    const prepared = this.#keys?.isContinued(source) === true ? 'incomplete' : this.#prepare(source)
    if (prepared === 'invalid') this.#dropRest()
    // Called at once, because node:repl opens the next line before anything else happens.
    if (prepared === 'incomplete') done(new repl.Recoverable(new SyntaxError(prepared)))
    else if (prepared === 'invalid') done(null)
    else void this.#runExclusive(() => this.#evaluate(prepared, source), done)
  }

  /** The lines that wait may be the inside of a statement that was given up. */
  #dropRest(): void {
    if (this.#keys?.drop() === true) note('the lines after it were dropped')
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
    this.#keys?.resume()
  }

  /** Compiles a line. It reports errors instead of throwing them. */
  #prepare(source: string): Prepared | 'incomplete' | 'invalid' {
    try {
      const prepared = prepare(source, `REPL${this.#snippets + 1}`)
      this.#snippets++
      return prepared
    } catch (error) {
      if (error instanceof IncompleteSnippet) return 'incomplete'
      this.#report(error, source)
      return 'invalid'
    }
  }

  /**
   * Runs a line, and reports errors instead of throwing them.
   * @returns undefined when there is nothing more to show
   */
  async #evaluate(prepared: Prepared, source: string): Promise<unknown> {
    try {
      const value = await this.#evaluator.run(prepared)
      const printer = printerOf(value, this.#mesh)
      if (value === INTERRUPTED) note('interrupted')
      else if (printer !== undefined) await this.#runCommand(printer)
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
    const atOnce = this.#isCancelling || this.#jobs.every(({ count }) => count === 0)
    this.#evaluator.interrupt({ atOnce })
    if (!atOnce) void this.#cancelJobs()
  }

  async #cancelJobs(): Promise<void> {
    this.#isCancelling = true
    const failure = await this.#cancelAll('interrupted at the terminal')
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

/** @throws SYNTAX_ERROR for a command that needs a terminal, and for the rest of a chain whose start has run */
async function pipedOutput(name: string, argument: string, mesh: Mesh, signal: AbortSignal): Promise<string> {
  if (Object.hasOwn(OPERATOR_COMMANDS, name))
    return await OPERATOR_COMMANDS[name]!.run(mesh, argument, signal)
  const names = `.${PIPED_COMMANDS.join(', .')}`
  if (name === 'help') return argument === '' ? `the commands are ${names}` : helpOn(argument)
  const reason = `piped input has no command .${name}, only ${names}; to continue a chain, send its lines together, or end the line before with the dot`
  throw new ShoalError('SYNTAX_ERROR', { file: 'input', reason }, reason)
}
