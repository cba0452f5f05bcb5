-- What the mariadb client is given, and what is dumped and loaded again.
CREATE TABLE authors (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(80) NOT NULL UNIQUE) COMMENT='who wrote';
CREATE TABLE books (
    id INT AUTO_INCREMENT PRIMARY KEY, author INT NOT NULL, title VARCHAR(200), price DECIMAL(8, 2), cover BLOB, data JSON, sold INT NOT NULL DEFAULT 0,
    added TIMESTAMP NOT NULL DEFAULT '2024-01-01 00:00:00', twice INT AS (sold * 2) STORED, FOREIGN KEY (author) REFERENCES authors (id), KEY (title)
);
CREATE TABLE notes (at TIMESTAMP(6) NOT NULL, what TEXT) ENGINE=Aria;
CREATE SEQUENCE numbers START WITH 100;
DELIMITER //
CREATE TRIGGER dearer BEFORE UPDATE ON books FOR EACH ROW BEGIN SET NEW.price = NEW.price + 0.01; END//
CREATE FUNCTION gross(price DECIMAL(8, 2)) RETURNS DECIMAL(8, 2) DETERMINISTIC RETURN ROUND(price * 1.19, 2)//
CREATE PROCEDURE sell(IN book INT, OUT number INT)
BEGIN
    UPDATE books SET sold = sold + 1 WHERE id = book;
    SELECT sold INTO number FROM books WHERE id = book;
    SELECT 'sold' AS state, number;
END//
CREATE EVENT tidy ON SCHEDULE EVERY 1 DAY STARTS '2037-01-01 00:00:00' DO BEGIN DELETE FROM notes; END//
DELIMITER ;
CREATE VIEW list AS SELECT a.name, b.title, gross(b.price) AS price FROM books b JOIN authors a ON a.id = b.author;
INSERT INTO authors (name) VALUES ('Zoë 🐬'), ('O''Brien\\'), ('');
INSERT INTO books (id, author, title, price, cover, data)
    SELECT seq, 1 + seq % 3, CONCAT('Buch № ', seq), ROUND(seq / 7, 2), UNHEX(SHA2(seq, 256)), JSON_OBJECT('n', seq) FROM seq_1_to_500;
INSERT INTO notes VALUES ('2024-01-01 12:00:00.123456', 'a\nb\tc\0d');
CALL sell(7, @number);
SELECT @number, ROW_COUNT(), LAST_INSERT_ID(), NEXT VALUE FOR numbers;
BEGIN;
UPDATE books SET title = 'gone';
ROLLBACK;
INSERT INTO authors (id, name) VALUES (1, 'twice');
SELECT 1 / 0, CAST('7x' AS INT);
SELECT * FROM list ORDER BY title LIMIT 3\G
