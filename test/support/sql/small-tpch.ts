import { generateTables, TABLES } from '../../../scripts/bench/tpch/generate.ts'
import { Judge } from '../../../scripts/bench/tpch/judge.ts'
import { questions } from '../../../scripts/bench/tpch/questions.ts'
import { tempFolder } from '../temp-folder.ts'

const SCALE = 0.01
/** With this seed every question has an answer that is not empty. */
const SEED = 1

export const QUESTIONS = questions(SCALE)
/** The paths of the tables in a mesh, and below the local folder. */
export const tables = Object.fromEntries(TABLES.map(name => [name, `/${name}.parquet`]))

/** TPC-H with 60,000 items in a local folder, and a judge that knows it. */
export async function smallTpch(stack: AsyncDisposableStack): Promise<{ folder: string; judge: Judge }> {
  const { path: folder } = stack.use(await tempFolder('tpch'))
  const judge = stack.use(await Judge.open())
  await generateTables(judge, folder, { scale: SCALE, seed: SEED })
  for (const name of TABLES) await judge.view(folder, name)
  return { folder, judge }
}
