import type { OptimizerRule } from '../rewrite.ts'
import { exactQuantiles } from './exact-quantiles.ts'
import { frequentGroups } from './frequent-groups.ts'
import { totalWindow } from './total-window.ts'
import { windowAliases } from './window-aliases.ts'
import { windowKeys } from './window-keys.ts'
import { windowLevels } from './window-levels.ts'
import { windowOverGroups } from './window-over-groups.ts'
import { windowOverJoin } from './window-over-join.ts'

export const WINDOW_REWRITES: readonly OptimizerRule[] = [
  windowOverGroups,
  windowAliases,
  windowOverJoin,
  windowKeys,
  totalWindow,
  windowLevels,
  exactQuantiles,
  frequentGroups,
]
