-- A small business in tables that follow the documented columns of VOS3000. No VOS3000 has produced this file.
-- TestMigration adds the bulk of the accounts, rates and CDRs.
-- The file loads in MariaDB and in MySQL 5.7. The table fixture.seq holds the numbers from 1 to 40,000.
CREATE DATABASE fixture;
CREATE TABLE fixture.digit (d int) ENGINE = MyISAM;
INSERT INTO fixture.digit VALUES (0), (1), (2), (3), (4), (5), (6), (7), (8), (9);
CREATE TABLE fixture.seq ENGINE = MyISAM SELECT 1 + a.d + 10 * b.d + 100 * c.d + 1000 * d.d + 10000 * e.d AS seq
  FROM fixture.digit a, fixture.digit b, fixture.digit c, fixture.digit d, fixture.digit e WHERE e.d < 4 ORDER BY seq;

CREATE DATABASE vos3000 CHARACTER SET utf8 COLLATE utf8_bin;
USE vos3000;
SET default_storage_engine = MyISAM;
CREATE USER reader@localhost IDENTIFIED BY 'open-sesame';
GRANT SELECT ON vos3000.* TO reader@localhost;

CREATE TABLE e_customer (id int, account text, name text, type int DEFAULT 0, money double, limitmoney double DEFAULT 0,
  validtime bigint DEFAULT 4000000000000, locktype int DEFAULT 0, status int, timezoneid varchar(255) DEFAULT 'Asia/Shanghai',
  feerategroup_id int, feerategroupprivate_id int DEFAULT 0, customer_id int);
INSERT INTO e_customer (id, account, name, type, money, limitmoney, feerategroup_id, customer_id) VALUES
  (1, '北京客户', '北京 一号', 0, 100.1, 5, 1, NULL), (2, 'carrier', '', 2, 300, 0, 2, NULL),
  (3, 'north', '', 0, 50, 0, 1, NULL), (4, 'bakery', '', 0, -2.5, 10, 1, 3), (5, 'office', '', 0, 20, 0, 1, NULL);
CREATE TABLE e_customerdetail (customer_id int, companyname text, address text, email text);
INSERT INTO e_customerdetail VALUES (5, 'Office', '1 High Street', 'office@example.com');

CREATE TABLE e_feerategroup (id int, name text, isprivate int DEFAULT 0);
CREATE TABLE e_feerate (id int, feerategroup_id int, feeprefix text, areacode text, fee double, period int,
  tax double DEFAULT 0, type int DEFAULT 5, locktype int DEFAULT 0);
CREATE TABLE e_feeratesection (feerate_id int, position int, fee double, time int);
CREATE TABLE e_feerate_update (id int, feerategroup_id int, feeprefix text, areacode text, fee double, period int,
  udpatetime bigint, updatetype int);
CREATE TABLE e_areacode (areacode text, location text);
INSERT INTO e_areacode VALUES ('49', '德国'), ('0049', '德国');

CREATE TABLE e_limit_e164_group (id int, name text);
INSERT INTO e_limit_e164_group VALUES (1, '黑名单');
CREATE TABLE e_limit_e164 (limit_e164_group_id int, e164 text);
INSERT INTO e_limit_e164 SELECT 1, 4940000000000 + seq FROM fixture.seq WHERE seq BETWEEN 1 AND 30000;
CREATE TABLE e_gatewaygroup (name text, capacity int);
INSERT INTO e_gatewaygroup VALUES ('lines', 100), ('gold', -1);

CREATE TABLE e_gatewaymapping (id int, name text, customer_id int, remoteips text, registertype int, password text,
  capacity int, locktype int, calllevel int, rtpforwardtype int, routinggatewaygroups text);
INSERT INTO e_gatewaymapping VALUES (1, '对接 一', 1, '127.0.0.71', 0, '', 30, 0, 5, 1, 'gold'),
  (2, 'pbx', 5, '', 1, 'x7-Kq2-mw9-Lp', -1, 0, 1, 0, '');
CREATE TABLE e_gatewaymappingsetting (gatewaymapping_id int, calloutcalleeprefixes text, calloutcalleeprefixesallow tinyint,
  rewriterulesoutcallee text, calleelimite164groups text);
INSERT INTO e_gatewaymappingsetting VALUES (1, '4990', 0, '00:,0:49', '黑名单'), (2, '', 1, '', '');

CREATE TABLE e_gatewayrouting (id int, name text, clearingcustomer_id int, prefix text, prefixstyle int, priority int,
  capacity int, locktype int, iptype int, protocol int, remoteips text, signalport int, gatewaygroups text, password text);
INSERT INTO e_gatewayrouting VALUES (1, '落地', 2, '49', 1, 1, 60, 0, 0, 1, '127.0.0.72', 5060, 'gold,lines', ''),
  (2, 'named', 0, '', 0, 2, -1, 3, 0, 1, 'localhost', 5080, '', ''),
  (3, 'h323', 2, '33', 0, 2, -1, 3, 0, 0, '127.0.0.73', 1720, '', ''),
  (4, 'gsm', 2, '33', 0, 2, 8, 0, 1, 1, '', 5060, '', 'p4-Zr8-vn3-Tb');
CREATE TABLE e_gatewayroutingsetting (gatewayrouting_id int, rewriterulesincallee text, minprofitpercent int, maxsecondrates double);
INSERT INTO e_gatewayroutingsetting VALUES (1, '49:77#49', 5, 0.01), (2, '', 0, 0), (3, '', 0, 0), (4, '', 0, 0);

CREATE TABLE e_phone (id int, e164 text, password text, customer_id int, displaynum text, monthlyrentfee double, calleebilling int);
INSERT INTO e_phone VALUES (1, '8001', 'c5-Hd1-ys6-Wf', 5, '4930555', 3, 0);
CREATE TABLE e_phonesetting (phone_id int);
INSERT INTO e_phonesetting VALUES (1);

CREATE TABLE e_suite (id int, name text, rentperiod int, renttype int, rentfee double);
INSERT INTO e_suite VALUES (1, '包月', 1, 1, 9.9), (2, 'Day pass', 86400, 3, 1);
CREATE TABLE e_gifttime (suite_id int, prefix text, starttime int, endtime int, gifttime int, billingtime int);
INSERT INTO e_gifttime VALUES (1, '49', 64800, 86400, 6000, 60), (2, '', 0, 86400, 600, 1);
CREATE TABLE e_suiteorder (id int, suite_id int, customer_id int, availabletime bigint, expiretime bigint, rentpercent double);
INSERT INTO e_suiteorder VALUES (1, 1, 5, 1700000000000, 9223372036854775807, 90);
CREATE TABLE e_currentsuite (name text, customer_id int, suiteoderid int, expiretime bigint);
INSERT INTO e_currentsuite VALUES ('包月', 5, 1, (UNIX_TIMESTAMP() + 864000) * 1000);

CREATE TABLE e_cdr (flowno bigint, customeraccount text, calleee164 text, holdtime int, feetime int, fee double,
  agentfeetime int, agentfee double, agentaccount varchar(255) DEFAULT 'carrier', calleegatewayid varchar(255) DEFAULT '落地',
  starttime bigint DEFAULT 1767225600000, tax double DEFAULT 0, suitefee double DEFAULT 0);
CREATE TABLE e_cdr_20260101 LIKE e_cdr;
