import type { AbortOptions } from '../../../base/index.ts'
import { processTimeZone, sentVariables, type Plan, type RuntimeEnv } from '../../../rdd/client.ts'
import type { BundleUploader } from '../../packages/bundle-uploader.ts'

/**
 * Builds the runtime environment of each plan for `JobClient` and `DetachedClient`: time zone, variables and packages.
 * A plan that leaves state in workers, by its own modules or a `setup`, gets workers that no other program shares.
 */
export class ProgramEnvironment {
  readonly #bundles: BundleUploader
  readonly #variables: Record<string, string>
  readonly #absent: string[]
  /** Never reset, so that the program's jobs with packages continue to share their workers. */
  #leavesState = false

  constructor(bundles: BundleUploader, envVars: Readonly<Record<string, string | undefined>>) {
    this.#bundles = bundles
    this.#variables = sentVariables(envVars)
    this.#absent = Object.keys(envVars).filter(name => envVars[name] === undefined)
  }

  /** Uploads the packages and files that the plan needs. */
  async of(plan: Plan, session: string, { signal }: AbortOptions): Promise<RuntimeEnv> {
    const timeZone = processTimeZone()
    const leavesState = plan.modules !== undefined || hasSetup(plan)
    this.#leavesState ||= leavesState
    const bundle = await this.#bundles.bundleFor(plan, { signal })
    return {
      timeZone,
      ...(Object.keys(this.#variables).length > 0 && { variables: this.#variables }),
      ...(this.#absent.length > 0 && { absent: this.#absent }),
      ...((plan.closures.length > 0 || plan.classes !== undefined) && { unsent: this.#unsent() }),
      ...(bundle !== undefined && { bundle }),
      ...((leavesState || (this.#leavesState && bundle !== undefined)) && { program: session }),
    }
  }

  #unsent(): string[] {
    return Object.keys(process.env).filter(
      name => !Object.hasOwn(this.#variables, name) && !this.#absent.includes(name),
    )
  }
}

function hasSetup({ nodes }: Plan): boolean {
  return nodes
    .flatMap(node => (node.op === 'steps' ? node.steps : []))
    .some(
      step =>
        step.op === 'stream' &&
        step.fn.kind === 'builtin' &&
        step.fn.name === 'mapBatches' &&
        step.fn.fns?.length === 2,
    )
}
