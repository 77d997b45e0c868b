import { moduleRunner, preloadPackages, THIS_THREAD, type DeserializeContext } from '../../closure/index.ts'
import type { Plan } from '../plan/plan.ts'
import type { ModuleVariables } from './builtins/setup-cache.ts'

/** The program's modules that a worker has loaded for one job. */
export interface LoadedModules {
  warnings: readonly string[]
  /** The environment variables that matter to the job, if the top levels have read them. */
  variablesRead: readonly string[]
  /** The values that the variables of these modules had when the job's action was called. */
  variables: ModuleVariables
  /** Assigns those values to the variables. @returns The variables that changed. @throws CLOSURE_REFUSED */
  refresh(context: DeserializeContext): Set<string>
}

/** Runs the modules of a plan, and loads its packages. Local tasks have all that already. */
export async function loadModules({
  modules,
  closures,
  classes = [],
}: Plan): Promise<LoadedModules | undefined> {
  let loaded: LoadedModules | undefined
  const wanted = modules && (await import('../plan/modules-codec.ts')).decodeModules(modules.bytes)
  if (wanted !== undefined) {
    const runner = wanted.thread === THIS_THREAD ? undefined : await moduleRunner()
    const keyOf = ({ name, url }: { name: string; url: string }): string => `${name} ${url}`
    loaded = {
      warnings: (await runner?.runModules(wanted)) ?? [],
      variablesRead: wanted.variablesRead ?? [],
      variables: new Map(wanted.copies.map(copy => [keyOf(copy), copy.closure])),
      refresh(context) {
        const changed = runner?.refreshCopies(wanted.copies, context)
        runner?.checkStates(wanted.states ?? [])
        runner?.checkStatics(wanted.statics ?? [])
        return new Set(changed?.map(keyOf))
      },
    }
  }
  await preloadPackages([...closures, ...classes.map(({ closure }) => closure)])
  return loaded
}
