import { fork } from 'node:child_process'
import { join } from 'node:path'
import { nodeOf } from '../../../test/support/releases/own-node.ts'
import type { BenchMesh } from '../bench-mesh.ts'
import { HostProcess } from '../machines/host-process.ts'
import type { Steps } from './sql-client-main.ts'

/**
 * A client of a benchmark's mesh, in a process of its own on the Node of that mesh's build. Clients load DuckDB, and one
 * process cannot hold two versions of it.
 */
export class SqlClient implements Disposable {
  readonly pid: number
  readonly #process: HostProcess<{ step: keyof Steps; args: unknown[] }, unknown>

  private constructor({ program, directory }: BenchMesh) {
    const child = fork(join(import.meta.dirname, 'sql-client-main.ts'), [program, directory], {
      execPath: nodeOf(program),
      serialization: 'advanced',
    })
    this.pid = child.pid!
    this.#process = new HostProcess(`the client of ${program}`, child)
  }

  static async start(bench: BenchMesh): Promise<SqlClient> {
    using stack = new DisposableStack()
    const client = stack.use(new SqlClient(bench))
    await client.call('attach')
    stack.move()
    return client
  }

  async call<Step extends keyof Steps>(
    step: Step,
    ...args: Parameters<Steps[Step]>
  ): Promise<Awaited<ReturnType<Steps[Step]>>> {
    return (await this.#process.ask<{ result: Awaited<ReturnType<Steps[Step]>> }>({ step, args })).result
  }

  [Symbol.dispose](): void {
    this.#process[Symbol.dispose]()
  }
}
