<?xml version="1.0" encoding="UTF-8"?>
<!-- A user's empty project, which collects the jars that the samples run with. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>rasputin.tests</groupId>
  <artifactId>project</artifactId>
  <version>1</version>
  <dependencies>
    <dependency>
      <groupId>rasputin</groupId>
      <artifactId>rasputin-client</artifactId>
      <version>${rasputin.version}</version>
    </dependency>
  </dependencies>
  <profiles>
    <profile>
      <id>from-folder</id>
      <activation>
        <property>
          <name>packages</name>
        </property>
      </activation>
      <repositories>
        <repository>
          <id>rasputin</id>
          <url>file://${packages}</url>
        </repository>
      </repositories>
    </profile>
  </profiles>
  <build>
    <directory>${project.basedir}/jars.target</directory>
    <plugins>
      <plugin>
        <artifactId>maven-antrun-plugin</artifactId>
        <version>3.2.0</version>
        <executions>
          <execution>
            <phase>validate</phase>
            <goals>
              <goal>run</goal>
            </goals>
            <configuration>
              <target>
                <delete dir="${project.basedir}/jars"/>
                <copy todir="${project.basedir}/jars" flatten="true">
                  <restrict>
                    <path refid="maven.runtime.classpath"/>
                    <name name="*.jar"/>
                  </restrict>
                </copy>
              </target>
            </configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
