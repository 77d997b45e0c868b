import type { LocalCluster } from '../cluster/local-cluster.ts'
import type { OwnProject } from './own-project.ts'

/** On one line, so that a program keeps its line numbers. */
const PRELUDE = [
  `import { connect, everywhere } from 'shoal'`,
  `const warnings = []`,
  `const open = runtimeEnv => connect({ runtimeEnv, onWarning: text => warnings.push(text) })`,
  `const report = value => console.log('REPORT', JSON.stringify(value))`,
  `const show = async (mesh, f) => report(await mesh.range(1).mapAsync(f).first().catch(error => error.code + ' ' + error.message))`,
].join('; ')

/**
 * Runs an entry file on a mesh. `open(runtimeEnv)` connects, `show(mesh, f)` reports what a task returns or the job's
 * error, and `report` any value, such as `warnings`.
 */
export async function runEntry(
  project: OwnProject,
  cluster: LocalCluster,
  text: string,
  runner: 'node' | 'tsx' = 'node',
): Promise<unknown[]> {
  project.write('main.ts', `${PRELUDE}; ${text}`)
  return await project.run(runner, ['main.ts'], cluster)
}
