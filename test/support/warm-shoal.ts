import { fork, type ChildProcess } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { commandEnvironment, QUICK_IMPORTS, type Ran } from './cli-process.ts'

export interface WarmQuestion {
  seq: number
  args: readonly string[]
  cwd: string
}

export interface WarmAnswer {
  seq: number
  code: number
  /** As base64. */
  stdout: string
  stderr: string
}

const MAIN = fileURLToPath(new URL('warm-shoal-main.ts', import.meta.url))

/**
 * The command line, loaded once for many commands: most of what a short one costs is its start. For those that neither read
 * standard input nor wait for signals nor start processes; `cli-process.ts` is for the others.
 */
export class WarmShoal implements Disposable {
  readonly #asked = new Map<number, PromiseWithResolvers<Ran>>()
  #child: ChildProcess | undefined
  #seq = 0

  /** `shoal …` to its end. Those that are given at once run one after the other. */
  async run(args: readonly string[], cwd: string): Promise<Ran> {
    const child = (this.#child ??= this.#start())
    const seq = ++this.#seq
    const ran = Promise.withResolvers<Ran>()
    this.#asked.set(seq, ran)
    child.send({ seq, args, cwd } satisfies WarmQuestion)
    return await ran.promise
  }

  [Symbol.dispose](): void {
    this.#child?.kill('SIGKILL')
  }

  #start(): ChildProcess {
    const child = fork(MAIN, { env: commandEnvironment(), execArgv: [QUICK_IMPORTS] })
    child.on('message', ({ seq, code, ...said }: WarmAnswer) => {
      const [stdoutBytes, stderr] = [said.stdout, said.stderr].map(text => Buffer.from(text, 'base64'))
      this.#asked.get(seq)?.resolve({
        code,
        stdoutBytes: stdoutBytes!,
        stdout: stdoutBytes!.toString(),
        stderr: stderr!.toString(),
      })
      this.#asked.delete(seq)
    })
    child.once('exit', (code, signal) => {
      this.#child = undefined
      for (const { reject } of this.#asked.values())
        reject(new Error(`the command line ended with ${code ?? signal}`))
      this.#asked.clear()
    })
    return child
  }
}
