import { hasCode } from '../../base/errors.ts'
import { NotDistributable } from '../parser/not-distributable.ts'

/**
 * Runs a part of a query ahead of the joins that would have dropped some of its rows. Those rows may raise an error
 * that the query itself never meets, so an error only cancels the rule.
 * @throws NotDistributable
 */
export async function runEarly<Result>(run: () => Promise<Result>): Promise<Result> {
  try {
    return await run()
  } catch (error) {
    if (!hasCode(error, 'SQL_FAILED')) throw error
    throw new NotDistributable('a part of it fails when it runs first', { cause: error })
  }
}
