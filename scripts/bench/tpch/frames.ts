import {
  count,
  lit,
  when,
  type Columns,
  type DataFrame,
  type Expr,
  type SqlOptions,
} from '../../../src/index.ts'
import type { SqlContext } from '../../../src/sql/api/sql-context.ts'
import type { TpchRows } from './rows.ts'

type Tables = { [Name in keyof TpchRows]: DataFrame<TpchRows[Name]> }
type Priced = Columns<{ l_extendedprice: number; l_discount: number }>

const DIALLING_CODES = ['13', '17', '18', '23', '29', '30', '31']
const PRESSING = ['1-URGENT', '2-HIGH']

function paid(e: Priced): Expr<number> {
  return e.l_extendedprice.mul(lit(1).sub(e.l_discount))
}

function during(day: Expr<Date>, first: string, last: string): Expr<boolean> {
  return day.between(new Date(first), new Date(last))
}

/** The queries of `questions.ts` as DataFrames, in the same order and with the same columns. */
const FRAMES = [
  function totalsOfWhatHasShipped({ lineitem }: Tables) {
    return lineitem
      .where(e => e.l_shipdate.le(new Date('1998-09-02')))
      .groupBy('l_returnflag', 'l_linestatus')
      .agg(e => ({
        items: count(),
        units: e.l_quantity.sum(),
        listed: e.l_extendedprice.sum(),
        // As decimals, these have more digits than a number holds.
        paid: paid(e).sum().cast('DOUBLE'),
        taxed: paid(e).mul(e.l_tax.add(1)).sum().cast('DOUBLE'),
        mean_units: e.l_quantity.avg(),
        mean_listed: e.l_extendedprice.avg(),
        mean_discount: e.l_discount.avg(),
      }))
      .orderBy('l_returnflag', 'l_linestatus')
  },

  function cheapestSupplierOfEachPart({ part, partsupp, supplier, nation, region }: Tables) {
    return part
      .where(e => e.p_size.eq(15).and(e.p_type.endsWith('BRASS')))
      .join(partsupp, (l, r) => l.p_partkey.eq(r.ps_partkey))
      .join(supplier, (l, r) => l.ps_suppkey.eq(r.s_suppkey))
      .join(nation, (l, r) => l.s_nationkey.eq(r.n_nationkey))
      .join(region, (l, r) => l.n_regionkey.eq(r.r_regionkey))
      .where(e => e.r_name.eq('EUROPE'))
      .withColumns(e => ({ cheapest: e.ps_supplycost.min().over({ partitionBy: e.p_partkey }) }))
      .where(e => e.ps_supplycost.eq(e.cheapest))
      .select('s_acctbal', 'n_name', 's_name', 'p_partkey', 'p_mfgr', 's_address', 's_phone', 's_comment')
      .orderBy(e => [e.s_acctbal.desc(), e.n_name, e.s_name, e.p_partkey])
      .limit(100)
  },

  function dearestOrdersThatWait({ lineitem, orders, customer }: Tables) {
    const day = new Date('1995-03-15')
    return lineitem
      .join(orders, (l, r) => l.l_orderkey.eq(r.o_orderkey))
      .join(customer, (l, r) => l.o_custkey.eq(r.c_custkey))
      .where(e => e.o_orderdate.lt(day).and(e.l_shipdate.gt(day)).and(e.c_mktsegment.eq('BUILDING')))
      .groupBy('l_orderkey', 'o_orderdate', 'o_shippriority')
      .agg(e => ({ waiting: paid(e).sum() }))
      .orderBy(e => [e.waiting.desc(), e.o_orderdate, e.l_orderkey])
      .limit(10)
  },

  function lateOrdersByPriority({ lineitem, orders }: Tables) {
    const late = lineitem.where(e => e.l_receiptdate.gt(e.l_commitdate))
    return orders
      .where(e => during(e.o_orderdate, '1993-07-01', '1993-09-30'))
      .join(late, (l, r) => l.o_orderkey.eq(r.l_orderkey), 'semi')
      .groupBy('o_orderpriority')
      .agg(() => ({ late: count() }))
      .orderBy('o_orderpriority')
  },

  function tradeWithinEachNation({ lineitem, orders, customer, supplier, nation, region }: Tables) {
    return lineitem
      .join(orders, (l, r) => l.l_orderkey.eq(r.o_orderkey))
      .join(customer, (l, r) => l.o_custkey.eq(r.c_custkey))
      .join(supplier, (l, r) => l.l_suppkey.eq(r.s_suppkey).and(l.c_nationkey.eq(r.s_nationkey)))
      .join(nation, (l, r) => l.s_nationkey.eq(r.n_nationkey))
      .join(region, (l, r) => l.n_regionkey.eq(r.r_regionkey))
      .where(e => during(e.o_orderdate, '1994-01-01', '1994-12-31').and(e.r_name.eq('ASIA')))
      .groupBy('n_name')
      .agg(e => ({ paid: paid(e).sum() }))
      .orderBy(e => [e.paid.desc(), e.n_name])
  },

  function whatSmallDiscountsCost({ lineitem }: Tables) {
    return lineitem
      .where(e => during(e.l_shipdate, '1994-01-01', '1994-12-31'))
      .where(e => e.l_quantity.lt(24).and(e.l_discount.between(0.05, 0.07)))
      .agg(e => ({ forgone: e.l_discount.mul(e.l_extendedprice).sum() }))
  },

  function tradeBetweenTwoNations({ lineitem, supplier, orders, customer, nation }: Tables) {
    const sellers = nation.select(e => ({ s_nationkey: e.n_nationkey, sold_in: e.n_name }))
    const buyers = nation.select(e => ({ c_nationkey: e.n_nationkey, bought_in: e.n_name }))
    return lineitem
      .where(e => during(e.l_shipdate, '1995-01-01', '1996-12-31'))
      .join(supplier, (l, r) => l.l_suppkey.eq(r.s_suppkey))
      .join(sellers, 's_nationkey')
      .join(orders, (l, r) => l.l_orderkey.eq(r.o_orderkey))
      .join(customer, (l, r) => l.o_custkey.eq(r.c_custkey))
      .join(buyers, 'c_nationkey')
      .where(e => {
        const trade = (from: string, to: string) => e.sold_in.eq(from).and(e.bought_in.eq(to))
        return trade('FRANCE', 'GERMANY').or(trade('GERMANY', 'FRANCE'))
      })
      .withColumns(e => ({ shipped: e.l_shipdate.year() }))
      .groupBy('sold_in', 'bought_in', 'shipped')
      .agg(e => ({ paid: paid(e).sum() }))
      .orderBy('sold_in', 'bought_in', 'shipped')
  },

  function shareOfAMarket({ lineitem, part, orders, customer, supplier, nation, region }: Tables) {
    const sellers = nation.select(e => ({ s_nationkey: e.n_nationkey, sold_in: e.n_name }))
    return lineitem
      .join(part, (l, r) => l.l_partkey.eq(r.p_partkey))
      .join(orders, (l, r) => l.l_orderkey.eq(r.o_orderkey))
      .join(customer, (l, r) => l.o_custkey.eq(r.c_custkey))
      .join(nation, (l, r) => l.c_nationkey.eq(r.n_nationkey))
      .join(region, (l, r) => l.n_regionkey.eq(r.r_regionkey))
      .join(supplier, (l, r) => l.l_suppkey.eq(r.s_suppkey))
      .join(sellers, 's_nationkey')
      .where(e => e.p_type.eq('ECONOMY ANODIZED STEEL').and(e.r_name.eq('AMERICA')))
      .where(e => during(e.o_orderdate, '1995-01-01', '1996-12-31'))
      .withColumns(e => ({ ordered: e.o_orderdate.year(), paid: paid(e) }))
      .groupBy('ordered')
      .agg(e => ({ portion: when(e.sold_in.eq('BRAZIL'), e.paid).otherwise(0).sum().div(e.paid.sum()) }))
      .orderBy('ordered')
  },

  function profitOnGreenParts({ lineitem, part, partsupp, orders, supplier, nation }: Tables) {
    return lineitem
      .join(part, (l, r) => l.l_partkey.eq(r.p_partkey))
      .join(partsupp, (l, r) => l.l_partkey.eq(r.ps_partkey).and(l.l_suppkey.eq(r.ps_suppkey)))
      .join(orders, (l, r) => l.l_orderkey.eq(r.o_orderkey))
      .join(supplier, (l, r) => l.l_suppkey.eq(r.s_suppkey))
      .join(nation, (l, r) => l.s_nationkey.eq(r.n_nationkey))
      .where(e => e.p_name.contains('green'))
      .withColumns(e => ({ ordered: e.o_orderdate.year() }))
      .groupBy('n_name', 'ordered')
      .agg(e => ({ profit: paid(e).sub(e.l_quantity.mul(e.ps_supplycost)).sum() }))
      .orderBy(e => [e.n_name, e.ordered.desc()])
  },

  function whoReturnsTheMost({ lineitem, orders, customer, nation }: Tables) {
    return lineitem
      .join(orders, (l, r) => l.l_orderkey.eq(r.o_orderkey))
      .join(customer, (l, r) => l.o_custkey.eq(r.c_custkey))
      .join(nation, (l, r) => l.c_nationkey.eq(r.n_nationkey))
      .where(e => e.l_returnflag.eq('R').and(during(e.o_orderdate, '1993-10-01', '1993-12-31')))
      .groupBy('c_custkey', 'c_name', 'n_name', 'c_address', 'c_phone', 'c_acctbal', 'c_comment')
      .agg(e => ({ returned: paid(e).sum() }))
      .orderBy(e => [e.returned.desc(), e.c_custkey])
      .limit(20)
  },

  function partsThatMakeUpMuchOfAStock({ partsupp, supplier, nation }: Tables, scale: number) {
    const totals = partsupp
      .join(supplier, (l, r) => l.ps_suppkey.eq(r.s_suppkey))
      .join(nation, (l, r) => l.s_nationkey.eq(r.n_nationkey))
      .where(e => e.n_name.eq('GERMANY'))
      .groupBy('ps_partkey')
      .agg(e => ({ total: e.ps_availqty.mul(e.ps_supplycost).sum() }))
    return totals
      .crossJoin(totals.agg(e => ({ stock: e.total.sum() })))
      .where(e => e.total.mul(Math.round(10_000 * scale)).gt(e.stock))
      .drop('stock')
      .orderBy(e => [e.total.desc(), e.ps_partkey])
  },

  function delaysOfCheapWaysToShip({ lineitem, orders }: Tables) {
    return lineitem
      .where(e => during(e.l_receiptdate, '1994-01-01', '1994-12-31'))
      .where(e => e.l_shipmode.isIn(['MAIL', 'SHIP']))
      .where(e => e.l_shipdate.lt(e.l_commitdate).and(e.l_receiptdate.gt(e.l_commitdate)))
      .join(orders, (l, r) => l.l_orderkey.eq(r.o_orderkey))
      .groupBy('l_shipmode')
      .agg(e => ({
        pressing: when(e.o_orderpriority.isIn(PRESSING), 1).otherwise(0).sum(),
        other: when(e.o_orderpriority.isIn(PRESSING), 0).otherwise(1).sum(),
      }))
      .orderBy('l_shipmode')
  },

  function customersByTheirNumberOfOrders({ customer, orders }: Tables) {
    const ordinary = orders.where(e => e.o_comment.like('%special%requests%').not())
    return customer
      .join(ordinary, (l, r) => l.c_custkey.eq(r.o_custkey), 'left')
      .groupBy('c_custkey')
      .agg(e => ({ placed: e.o_orderkey.count() }))
      .groupBy('placed')
      .agg(() => ({ customers: count() }))
      .orderBy(e => [e.customers.desc(), e.placed.desc()])
  },

  function shareOfPromotedParts({ lineitem, part }: Tables) {
    return lineitem
      .where(e => during(e.l_shipdate, '1995-09-01', '1995-09-30'))
      .join(part, (l, r) => l.l_partkey.eq(r.p_partkey))
      .withColumns(e => ({ paid: paid(e) }))
      .agg(e => ({
        promoted: when(e.p_type.startsWith('PROMO'), e.paid).otherwise(0).sum().mul(100).div(e.paid.sum()),
      }))
  },

  function bestSupplierOfAQuarter({ lineitem, supplier }: Tables) {
    const earned = lineitem
      .where(e => during(e.l_shipdate, '1996-01-01', '1996-03-31'))
      .groupBy('l_suppkey')
      .agg(e => ({ paid: paid(e).sum() }))
    const best = earned.agg(e => ({ paid: e.paid.max() }))
    return earned
      .join(best, 'paid', 'semi')
      .join(supplier, (l, r) => l.l_suppkey.eq(r.s_suppkey))
      .select('s_suppkey', 's_name', 's_address', 's_phone', 'paid')
      .orderBy('s_suppkey')
  },

  function suppliersWithoutComplaints({ partsupp, part, supplier }: Tables) {
    const blamed = supplier.where(e => e.s_comment.like('%Customer%Complaints%'))
    return partsupp
      .join(part, (l, r) => l.ps_partkey.eq(r.p_partkey))
      .where(e => e.p_size.isIn([3, 9, 14, 19, 23, 36, 45, 49]))
      .where(e => e.p_brand.ne('Brand#45').and(e.p_type.startsWith('MEDIUM POLISHED').not()))
      .join(blamed, (l, r) => l.ps_suppkey.eq(r.s_suppkey), 'anti')
      .groupBy('p_brand', 'p_type', 'p_size')
      .agg(e => ({ suppliers: e.ps_suppkey.countDistinct() }))
      .orderBy(e => [e.suppliers.desc(), e.p_brand, e.p_type, e.p_size])
  },

  function whatVerySmallOrdersBring({ lineitem, part }: Tables) {
    return lineitem
      .join(part, (l, r) => l.l_partkey.eq(r.p_partkey))
      .where(e => e.p_container.eq('MED BOX').and(e.p_brand.eq('Brand#23')))
      .withColumns(e => ({ usual: e.l_quantity.avg().over({ partitionBy: e.l_partkey }) }))
      .where(e => e.l_quantity.mul(5).lt(e.usual))
      .agg(e => ({ yearly: e.l_extendedprice.sum().div(7) }))
  },

  function veryLargeOrders({ lineitem, orders, customer }: Tables) {
    return lineitem
      .groupBy('l_orderkey')
      .agg(e => ({ units: e.l_quantity.sum() }))
      .where(e => e.units.gt(300))
      .join(orders, (l, r) => l.l_orderkey.eq(r.o_orderkey))
      .join(customer, (l, r) => l.o_custkey.eq(r.c_custkey))
      .select('o_totalprice', 'o_orderdate', 'o_orderkey', 'c_custkey', 'c_name', 'units')
      .orderBy(e => [e.o_totalprice.desc(), e.o_orderdate, e.o_orderkey])
      .limit(100)
  },

  function threeKindsOfParts({ lineitem, part }: Tables) {
    return lineitem
      .where(e => e.l_shipinstruct.eq('DELIVER IN PERSON').and(e.l_shipmode.isIn(['AIR', 'REG AIR'])))
      .join(part, (l, r) => l.l_partkey.eq(r.p_partkey))
      .where(e => {
        const kind = (brand: string, sizeMax: number, unitsMin: number, containers: string[]) =>
          e.p_brand
            .eq(brand)
            .and(e.p_size.le(sizeMax))
            .and(e.l_quantity.between(unitsMin, unitsMin + 10))
            .and(e.p_container.isIn(containers))
        return kind('Brand#12', 5, 1, ['SM BOX', 'SM CASE', 'SM PACK', 'SM PKG'])
          .or(kind('Brand#23', 10, 10, ['MED BAG', 'MED BOX', 'MED PACK', 'MED PKG']))
          .or(kind('Brand#34', 15, 20, ['LG BOX', 'LG CASE', 'LG PACK', 'LG PKG']))
      })
      .agg(e => ({ paid: paid(e).sum() }))
  },

  function suppliersWithTooMuchInStock({ lineitem, part, partsupp, supplier, nation }: Tables) {
    const forest = part.where(e => e.p_name.startsWith('forest'))
    const overstocked = lineitem
      .where(e => during(e.l_shipdate, '1994-01-01', '1994-12-31'))
      .join(forest, (l, r) => l.l_partkey.eq(r.p_partkey), 'semi')
      .groupBy('l_partkey', 'l_suppkey')
      .agg(e => ({ shipped: e.l_quantity.sum() }))
      .join(partsupp, (l, r) => l.l_partkey.eq(r.ps_partkey).and(l.l_suppkey.eq(r.ps_suppkey)))
      .where(e => e.ps_availqty.mul(2).gt(e.shipped))
    return supplier
      .join(nation, (l, r) => l.s_nationkey.eq(r.n_nationkey))
      .where(e => e.n_name.eq('CANADA'))
      .join(overstocked, (l, r) => l.s_suppkey.eq(r.ps_suppkey), 'semi')
      .select('s_name', 's_address')
      .orderBy('s_name')
  },

  function suppliersWhoAloneWereLate({ lineitem, supplier, nation, orders }: Tables) {
    const late = lineitem.where(e => e.l_receiptdate.gt(e.l_commitdate))
    type Item = Columns<{ l_orderkey: bigint; l_suppkey: bigint }>
    const byAnother = (l: Item, r: Item) => l.l_orderkey.eq(r.l_orderkey).and(l.l_suppkey.ne(r.l_suppkey))
    return late
      .join(supplier, (l, r) => l.l_suppkey.eq(r.s_suppkey))
      .join(nation, (l, r) => l.s_nationkey.eq(r.n_nationkey))
      .join(orders, (l, r) => l.l_orderkey.eq(r.o_orderkey))
      .where(e => e.n_name.eq('SAUDI ARABIA').and(e.o_orderstatus.eq('F')))
      .join(lineitem, byAnother, 'semi')
      .join(late, byAnother, 'anti')
      .groupBy('s_name')
      .agg(() => ({ delays: count() }))
      .orderBy(e => [e.delays.desc(), e.s_name])
      .limit(100)
  },

  function richCustomersWhoNeverOrdered({ customer, orders }: Tables) {
    const chosen = customer
      .withColumns(e => ({ dialling_code: e.c_phone.substring(1, 2) }))
      .where(e => e.dialling_code.isIn(DIALLING_CODES))
    const average = chosen.where(e => e.c_acctbal.gt(0)).agg(e => ({ usual: e.c_acctbal.avg() }))
    return chosen
      .crossJoin(average)
      .where(e => e.c_acctbal.gt(e.usual))
      .join(orders, (l, r) => l.c_custkey.eq(r.o_custkey), 'anti')
      .groupBy('dialling_code')
      .agg(e => ({ customers: count(), balance: e.c_acctbal.sum() }))
      .orderBy('dialling_code')
  },
]

/**
 * Builds a query of TPC-H over tables that the context knows by their usual names.
 * @param number From 1 to 22.
 */
export function frameOf(
  { read }: SqlContext,
  number: number,
  scale: number,
  options: Pick<SqlOptions, 'tuning'>,
) {
  const tables: Tables = {
    region: read.table('region', options),
    nation: read.table('nation', options),
    supplier: read.table('supplier', options),
    customer: read.table('customer', options),
    part: read.table('part', options),
    partsupp: read.table('partsupp', options),
    orders: read.table('orders', options),
    lineitem: read.table('lineitem', options),
  }
  return FRAMES[number - 1]!(tables, scale)
}
