import type { Cases } from './case.ts'
import { COMMAND_CASES } from './command-cases.ts'
import { FILE_CASES } from './file-cases.ts'
import { MESH_CASES } from './mesh-cases.ts'
import { RDD_CASES } from './rdd-cases.ts'
import { ROUTE_CASES } from './route-cases.ts'
import { SQL_CASES } from './sql-cases.ts'

/** The commands come last, because their last cases restart a peer. */
export const CASES: Cases = {
  ...FILE_CASES,
  ...RDD_CASES,
  ...SQL_CASES,
  ...MESH_CASES,
  ...ROUTE_CASES,
  ...COMMAND_CASES,
}
