-- A source with every kind of object, awkward names and values, and a dozen accounts.
SET NAMES utf8mb4;
CREATE DATABASE shop CHARACTER SET utf8mb4;
USE shop;
CREATE TABLE customer (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(40), seen TIMESTAMP DEFAULT NOW() ON UPDATE NOW());
CREATE TABLE orders (id INT PRIMARY KEY, customer INT, note TEXT, FOREIGN KEY (customer) REFERENCES customer (id) ON DELETE CASCADE);
CREATE TABLE order_text (id INT, note TEXT, FULLTEXT (note)) ENGINE=MyISAM;
CREATE TABLE visits (customer INT, weight FLOAT);
CREATE TABLE counter (id INT PRIMARY KEY, value BIGINT);
CREATE TABLE prices (id INT PRIMARY KEY, price DECIMAL(10, 2)) WITH SYSTEM VERSIONING;
CREATE TABLE parts (id INT PRIMARY KEY) ENGINE=Aria PARTITION BY HASH (id) PARTITIONS 2;
CREATE SEQUENCE invoice START WITH 100 CACHE 5;
CREATE TRIGGER index_order AFTER INSERT ON orders FOR EACH ROW INSERT INTO order_text VALUES (NEW.id, NEW.note);
CREATE TRIGGER count_order AFTER INSERT ON orders FOR EACH ROW PRECEDES index_order UPDATE counter SET value = value + 1;
CREATE FUNCTION doubled(n INT) RETURNS INT DETERMINISTIC RETURN 2 * n;
CREATE VIEW z_orders AS SELECT id, doubled(id) AS twice FROM orders;
CREATE VIEW a_total AS SELECT SUM(twice) AS total FROM z_orders;
CREATE EVENT tick ON SCHEDULE EVERY 1 SECOND DO INSERT INTO visits VALUES (-1, 0);
CREATE EVENT never ON SCHEDULE EVERY 1 SECOND DISABLE DO INSERT INTO visits VALUES (-2, 0);
SET sql_mode = 'ANSI_QUOTES,NO_BACKSLASH_ESCAPES';
CREATE PROCEDURE "report"() SELECT '\' AS "é", COUNT(*) FROM "orders";
SET sql_mode = NO_AUTO_VALUE_ON_ZERO;
INSERT INTO customer (id, name) SELECT seq, CONCAT('c', seq) FROM seq_0_to_200;
INSERT INTO counter VALUES (1, 0);
INSERT INTO visits SELECT seq, 1.2345678 * seq FROM seq_1_to_200;
INSERT INTO parts SELECT * FROM seq_1_to_10;
INSERT INTO prices VALUES (1, 1), (2, 2);
UPDATE prices SET price = 3 WHERE id = 1;
DO NEXTVAL(invoice);

CREATE DATABASE `it's ``odd`` %` CHARACTER SET latin1;
CREATE TABLE `it's ``odd`` %`.`a.b; DROP` (
    `x``y` BIGINT UNSIGNED PRIMARY KEY, bits BIT(64), choice ENUM('2', '1', ''), flags SET('a', 'b'), latin VARCHAR(9), wide VARCHAR(9) CHARACTER SET utf16,
    raw BLOB, place POINT, address INET6, ident UUID, doc JSON, at DATETIME(6), stamp TIMESTAMP(3) NULL, span TIME(2), born YEAR, exact DECIMAL(65, 30),
    wide_float DOUBLE, hidden INT INVISIBLE DEFAULT 7, twice INT AS (born * 2) STORED, half INT AS (born / 2) VIRTUAL);
INSERT INTO `it's ``odd`` %`.`a.b; DROP` (`x``y`, bits, choice, flags, latin, wide, raw, place, address, ident, doc, at, stamp, span, born, exact, wide_float, hidden)
VALUES (~0, ~0, '1', 'a,b', 'é''\\', '😀', x'00275c0a1aff', POINT(1.5, 2), '1111:2222:33::44', UUID(), '{"a": "😀"}', '0000-00-00', '2001-02-03 04:05:06.789',
    '-838:59:59', 0, -1.000000000000000000000000000001, 1.7976931348623157e308, 9),
    (0, NULL, 'invalid', '', '', NULL, '', NULL, NULL, NULL, NULL, NULL, 0, NULL, 2155, NULL, -5e-324, NULL);

CREATE ROLE reading, writing;
GRANT SELECT, EXECUTE ON shop.* TO reading;
GRANT reading TO writing;
GRANT INSERT, UPDATE, DELETE ON shop.* TO writing;
CREATE USER app@localhost IDENTIFIED BY 'app secret', `o'hara`@'10.%' IDENTIFIED BY 'p';
GRANT writing TO app@localhost;
SET DEFAULT ROLE writing FOR app@localhost;
GRANT SELECT (name) ON shop.customer TO `o'hara`@'10.%';
CREATE USER u1 IDENTIFIED BY '1' REQUIRE SSL;
CREATE USER u2 IDENTIFIED BY '2' WITH MAX_USER_CONNECTIONS 3;
CREATE USER u3 IDENTIFIED BY '3' ACCOUNT LOCK;
CREATE USER u4 IDENTIFIED BY '4' PASSWORD EXPIRE;
CREATE USER u5 IDENTIFIED BY '5', u6 IDENTIFIED BY '6', u7 IDENTIFIED BY '7', u8 IDENTIFIED BY '8', root IDENTIFIED BY 'root secret';
GRANT EXECUTE ON PROCEDURE shop.report TO u5 WITH GRANT OPTION;
GRANT PROCESS ON *.* TO u6;
GRANT ALL ON `it's ``odd`` \%`.* TO u7;
GRANT ALL ON *.* TO root WITH GRANT OPTION;
SET GLOBAL group_concat_max_len = 12345;
