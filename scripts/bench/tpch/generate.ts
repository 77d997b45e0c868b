import { join } from 'node:path'
import type { Judge } from './judge.ts'

/** Tables with the columns, sizes and relations of TPC-H. Each value is a hash of the seed, its row and its column. */

export const TABLES = [
  'region',
  'nation',
  'supplier',
  'customer',
  'part',
  'partsupp',
  'orders',
  'lineitem',
] as const

const REGIONS = 'AFRICA,AMERICA,ASIA,EUROPE,MIDDLE EAST'
/** Five of each region, in the order of the regions. */
const NATIONS =
  'ALGERIA,ETHIOPIA,KENYA,MOROCCO,MOZAMBIQUE,ARGENTINA,BRAZIL,CANADA,PERU,UNITED STATES,CHINA,INDIA,INDONESIA,JAPAN,VIETNAM,' +
  'FRANCE,GERMANY,ROMANIA,RUSSIA,UNITED KINGDOM,EGYPT,IRAN,IRAQ,JORDAN,SAUDI ARABIA'
const COLOURS =
  'amber,black,blue,brown,coral,cream,forest,gold,green,grey,ivory,lemon,mint,navy,olive,pink,plum,red,sand,white'
const WORDS =
  'special,requests,Customer,Complaints,crates,arrive,before,noon,fragile,invoice,follows,ramp,closed,call,ahead,twice'
/** Items that ship later are open, and those received until then may have been returned. */
const TODAY = `date '1995-06-17'`

/** Writes `TABLE.parquet` for each table. Scale 1 has six million items; scales from 0.01 on work. */
export async function generateTables(
  duck: Judge,
  folder: string,
  { scale, seed }: { scale: number; seed: number },
): Promise<void> {
  await duck.run(`
    create or replace macro draw(i, salt, low, high) as low + (hash(concat(${seed}, salt, i)) % (high - low + 1)::ubigint)::integer;
    create or replace macro one_of(i, salt, words) as split(words, ',')[draw(i, salt, 1, len(split(words, ',')))];
    create or replace macro hundredths(n) as (n * 0.01)::decimal(15, 2)`)
  // Small tables get small row groups, so that they too can be read in several parts.
  const groupRows = Math.min(122_880, Math.ceil(scale * 400_000))
  for (const [name, sql] of Object.entries(definitions(scale))) {
    await duck.run(`copy (${sql}) to $1 (format parquet, row_group_size ${groupRows})`, [
      join(folder, `${name}.parquet`),
    ])
  }
}

function definitions(scale: number): Record<(typeof TABLES)[number], string> {
  const count = (atScaleOne: number): number => Math.round(atScaleOne * scale)
  const [suppliers, customers, parts, orders] = [
    count(10_000),
    count(150_000),
    count(200_000),
    count(1_500_000),
  ]
  const supplierOf = (part: string, nth: string): string =>
    `(draw(${part}, 'first', 1, ${suppliers}) + ${nth} * 7) % ${suppliers} + 1`
  return {
    region: `select i - 1 as r_regionkey, split('${REGIONS}', ',')[i] as r_name, ${phrase('r', 6)} as r_comment from ${rows(5)}`,
    nation: `
      select i - 1 as n_nationkey, split('${NATIONS}', ',')[i] as n_name, (i - 1) // 5 as n_regionkey, ${phrase('n', 6)} as n_comment
      from ${rows(25)}`,
    supplier: `select i as s_suppkey, ${firm('s', 'Supplier')} from ${rows(suppliers)}`,
    customer: `
      select i as c_custkey, ${firm('c', 'Customer')},
        one_of(i, 'segment', 'AUTOMOBILE,BUILDING,FURNITURE,HOUSEHOLD,MACHINERY') as c_mktsegment
      from ${rows(customers)}`,
    part: `
      select i as p_partkey, ${phrase('colour', 2, COLOURS)} as p_name, 'Manufacturer#' || draw(i, 'maker', 1, 5) as p_mfgr,
        concat('Brand#', draw(i, 'maker', 1, 5), draw(i, 'brand', 1, 5)) as p_brand,
        concat_ws(' ', one_of(i, 'class', 'ECONOMY,LARGE,MEDIUM,PROMO,SMALL,STANDARD'),
          one_of(i, 'finish', 'ANODIZED,BRUSHED,BURNISHED,PLATED,POLISHED'), one_of(i, 'metal', 'BRASS,COPPER,NICKEL,STEEL,TIN')) as p_type,
        draw(i, 'size', 1, 50) as p_size,
        one_of(i, 'bulk', 'JUMBO,LG,MED,SM,WRAP') || ' ' || one_of(i, 'box', 'BAG,BOX,CAN,CASE,DRUM,JAR,PACK,PKG') as p_container,
        hundredths(${centsOf('i')}) as p_retailprice, ${phrase('p', 2)} as p_comment
      from ${rows(parts)}`,
    partsupp: `
      select (i + 3) // 4 as ps_partkey, ${supplierOf('ps_partkey', 'i % 4')} as ps_suppkey, draw(i, 'stock', 1, 9999) as ps_availqty,
        hundredths(draw(i, 'cost', 100, 100000)) as ps_supplycost, ${phrase('ps', 8)} as ps_comment
      from ${rows(parts * 4)}`,
    // Every third customer has no orders.
    orders: `
      select i as o_orderkey, (3 * draw(i, 'buyer', 1, ${customers} // 3) - draw(i, 'beside', 1, 2))::bigint as o_custkey,
        ${dayOf('i')} as o_orderdate,
        case when o_orderdate >= ${TODAY} then 'O' when o_orderdate + 121 > ${TODAY} then 'P' else 'F' end as o_orderstatus,
        hundredths(draw(i, 'total', 90000, 50000000)) as o_totalprice,
        one_of(i, 'priority', '1-URGENT,2-HIGH,3-MEDIUM,4-NOT SPECIFIED,5-LOW') as o_orderpriority,
        'Clerk#' || draw(i, 'clerk', 1, 1000) as o_clerk, 0 as o_shippriority, ${phrase('o', 6)} as o_comment
      from ${rows(orders)}`,
    lineitem: `
      select (i + 6) // 7 as l_orderkey, draw(i, 'part', 1, ${parts})::bigint as l_partkey,
        (${supplierOf('l_partkey', `draw(i, 'seller', 0, 3)`)})::bigint as l_suppkey, ((i - 1) % 7 + 1)::integer as l_linenumber,
        draw(i, 'units', 1, 50)::decimal(15, 2) as l_quantity, hundredths(l_quantity * ${centsOf('l_partkey')}) as l_extendedprice,
        hundredths(draw(i, 'discount', 0, 10)) as l_discount, hundredths(draw(i, 'tax', 0, 8)) as l_tax,
        ${dayOf('l_orderkey')} + draw(i, 'shipped', 1, 121) as l_shipdate, ${dayOf('l_orderkey')} + draw(i, 'promised', 30, 90) as l_commitdate,
        l_shipdate + draw(i, 'received', 1, 30) as l_receiptdate,
        if(l_receiptdate > ${TODAY}, 'N', one_of(i, 'returned', 'A,R')) as l_returnflag, if(l_shipdate > ${TODAY}, 'O', 'F') as l_linestatus,
        one_of(i, 'how', 'COLLECT COD,DELIVER IN PERSON,NONE,TAKE BACK RETURN') as l_shipinstruct,
        one_of(i, 'way', 'AIR,FOB,MAIL,RAIL,REG AIR,SHIP,TRUCK') as l_shipmode, ${phrase('l', 3)} as l_comment
      from ${rows(orders * 7)} where l_linenumber <= draw(l_orderkey, 'items', 1, 7)`,
  }
}

function rows(count: number): string {
  return `generate_series(1, ${count}) numbers(i)`
}

function phrase(salt: string, length: number, words = WORDS): string {
  return `concat_ws(' ', ${Array.from({ length }, (_, at) => `one_of(i, '${salt} ${at} ', '${words}')`).join(', ')})`
}

function centsOf(part: string): string {
  return `draw(${part}, 'price', 90000, 210000)`
}

function dayOf(order: string): string {
  return `date '1992-01-01' + draw(${order}, 'day', 0, 2405)`
}

/** The columns that suppliers and customers share. */
function firm(prefix: string, title: string): string {
  return `
    printf('${title}#%09d', i) as ${prefix}_name, draw(i, '${prefix} house', 1, 9999) || ' Harbour Road' as ${prefix}_address,
    draw(i, '${prefix} nation', 0, 24)::bigint as ${prefix}_nationkey,
    concat(${prefix}_nationkey + 10, '-', draw(i, '${prefix} phone', 1000000, 9999999)) as ${prefix}_phone,
    hundredths(draw(i, '${prefix} balance', -99999, 999999)) as ${prefix}_acctbal, ${phrase(prefix, 8)} as ${prefix}_comment`
}
