import { generateTables, TABLES } from '../../../scripts/bench/tpch/generate.ts'
import { Judge } from '../../../scripts/bench/tpch/judge.ts'
import { questions } from '../../../scripts/bench/tpch/questions.ts'
import { tempFolder } from '../temp-folder.ts'

export const SCALE = 0.01
/** With this seed, every TPC-H query has a non-empty result. */
const SEED = 1

export const QUESTIONS = questions(SCALE)
/** The paths of the tables in a mesh, and below the local folder. */
export const tables = Object.fromEntries(TABLES.map(name => [name, `/${name}.parquet`]))

/** Generates TPC-H with 60,000 line items in a temporary folder, and a reference DuckDB with views of the tables. */
export async function smallTpch(stack: AsyncDisposableStack): Promise<{ folder: string; judge: Judge }> {
  const { path: folder } = stack.use(await tempFolder('tpch'))
  const judge = stack.use(await Judge.open())
  await generateTables(judge, folder, { scale: SCALE, seed: SEED })
  for (const name of TABLES) await judge.view(folder, name)
  return { folder, judge }
}
