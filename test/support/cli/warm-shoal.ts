import { spawn, type ChildProcess } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { testProgram } from '../package/tested-package.ts'
import { commandEnvironment, type CommandResult } from './cli-process.ts'

export interface CommandRequest {
  seq: number
  args: readonly string[]
  cwd: string
}

export interface CommandResponse {
  seq: number
  code: number
  /** As base64. */
  stdout: string
  stderr: string
}

const MAIN = fileURLToPath(new URL('./warm-shoal-main.ts', import.meta.url))

/**
 * One process that runs many commands, because start-up is most of the cost of a short one. Commands that read standard
 * input, wait for signals or start processes need `cli-process.ts`.
 */
export class WarmShoal implements Disposable {
  readonly #asked = new Map<number, PromiseWithResolvers<CommandResult>>()
  #child: ChildProcess | undefined
  #seq = 0

  /** Runs `shoal …` to completion. Concurrent calls are queued. */
  async run(args: readonly string[], cwd: string): Promise<CommandResult> {
    const child = (this.#child ??= this.#start())
    const seq = ++this.#seq
    const ran = Promise.withResolvers<CommandResult>()
    this.#asked.set(seq, ran)
    child.send({ seq, args, cwd } satisfies CommandRequest)
    return await ran.promise
  }

  [Symbol.dispose](): void {
    this.#child?.kill('SIGKILL')
  }

  #start(): ChildProcess {
    const child = spawn(process.execPath, testProgram(MAIN), {
      env: commandEnvironment(),
      stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
    })
    child.on('message', ({ seq, code, ...said }: CommandResponse) => {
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
